"""The columns that a list or a container adds to the table of clips. Their names and types differ between runs."""

import json
from collections.abc import Collection, Mapping, Sequence
from typing import Any

import pyarrow as pa

PREFIX = "list_"  # for a column whose name the table uses already
GIVEN_NAME = "given_name"


def expand(rows: Sequence[Mapping[str, Any]], reserved: Collection[str]) -> dict[str, pa.Array]:
    """One array per key of the JSON objects in the column ``listed``."""
    objects = [{GIVEN_NAME: row["name"]} | json.loads(row.get("listed") or "{}") for row in rows]
    keys, arrays = dict.fromkeys([GIVEN_NAME, *(key for values in objects for key in values)]), {}
    for key in keys:
        name = _text(key)
        while name.casefold() in reserved or (name != key and name in keys):  # DuckDB ignores case
            name = PREFIX + name
        arrays[name] = _array([values.get(key) for values in objects])
    return arrays


def _array(values: list[Any]) -> pa.Array:
    """The values with their own type, or as JSON text if they are objects or have several types."""
    try:
        array = pa.array(values)
    except pa.ArrowException, OverflowError, UnicodeError:
        return _texts(values)
    return _texts(values) if "struct" in str(array.type) else array


def _texts(values: list[Any]) -> pa.Array:
    return pa.array([None if value is None else _text(value) for value in values], pa.string())


def _text(value: Any) -> str:
    return value.encode(errors="backslashreplace").decode() if isinstance(value, str) else json.dumps(value)


def common_schema(schemas: Sequence[pa.Schema]) -> pa.Schema:
    """The columns of all these tables. One whose types cannot be promoted to a common one becomes text."""
    types: dict[str, dict[pa.DataType, None]] = {}
    for schema in dict.fromkeys(schema.remove_metadata() for schema in schemas):
        for field in schema:
            types.setdefault(field.name, {})[field.type] = None
    return pa.schema({name: _common_type(found) for name, found in types.items()})


def _common_type(types: Collection[pa.DataType]) -> pa.DataType:
    try:
        return pa.unify_schemas([pa.schema({"x": one}) for one in types], promote_options="permissive").types[0]
    except pa.ArrowException:
        return pa.string()


def conform(table: pa.Table, schema: pa.Schema) -> pa.Table:
    """A table with this schema. Columns that it lacks are null, and a clip without a given name has its own."""
    if table.schema.equals(schema):
        return table
    present, arrays = set(table.column_names), []
    for field in schema:
        if field.name not in present:
            is_name = field.name == GIVEN_NAME and "name" in present
            arrays.append(table["name"] if is_name else pa.nulls(len(table), field.type))
        elif field.type == pa.string() != table[field.name].type:
            arrays.append(_texts(table[field.name].to_pylist()))
        else:
            arrays.append(table[field.name].cast(field.type, safe=False))
    return pa.Table.from_arrays(arrays, schema=schema)
