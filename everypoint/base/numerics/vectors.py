"""Vectors of eight float32 for compiled loops, with ``+ - * /`` between them and with numbers.

numba leaves a loop scalar if it is as short as a row of a patch, or if it touches many arrays that might overlap.
LLVM turns these vectors into the instructions that the processor has. Indices count the values of a C-contiguous
float32 array, and are not checked.
"""

from __future__ import annotations

import functools
import operator
from typing import Any

from llvmlite import ir
from numba import types
from numba.core import cgutils
from numba.extending import intrinsic, lower_builtin, models, register_model, type_callable

LANES = 8
_FLOATS, _INDICES = ir.VectorType(ir.FloatType(), LANES), ir.VectorType(ir.IntType(32), LANES)
_intrinsic: Any = intrinsic  # whose functions are called without their first argument


class _Vector(types.Type):
    """numba's type of a vector."""


_VECTOR = _Vector("float32x8")
register_model(_Vector)(lambda manager, kind: models.PrimitiveModel(manager, kind, _FLOATS))


def _broadcast(builder: Any, value: Any) -> Any:
    first = builder.insert_element(ir.VectorType(value.type, LANES)(None), value, ir.IntType(32)(0))
    return builder.shuffle_vector(first, first, _INDICES(None))


def _lanes(context: Any, builder: Any, value: Any, kind: Any) -> Any:
    return value if kind == _VECTOR else _broadcast(builder, context.cast(builder, value, kind, types.float32))


def _pointer(context: Any, builder: Any, signature: Any, values: Any) -> Any:
    data = context.make_array(signature.args[0])(context, builder, values[0]).data
    return builder.bitcast(builder.gep(data, [values[1]]), _FLOATS.as_pointer())


def _define(function: Any, instruction: Any) -> None:
    """Register a binary function for vectors with numba. ``instruction`` emits its LLVM code."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> Any:
        return instruction(builder, *(_lanes(context, builder, *of) for of in zip(values, signature.args, strict=True)))

    type_callable(function)(lambda _: lambda a, b: _VECTOR if _VECTOR in (a, b) else None)
    for kinds in ((_VECTOR, _VECTOR), (_VECTOR, types.Number), (types.Number, _VECTOR)):
        lower_builtin(function, *kinds)(lower)


def larger(a: Any, b: Any) -> Any:
    """The larger value of each lane; ``b`` where ``a`` is NaN."""
    return a if a > b else b


_define(larger, lambda builder, a, b: builder.select(builder.fcmp_ordered(">", a, b), a, b))
for _name, _instruction in {"add": "fadd", "sub": "fsub", "mul": "fmul", "truediv": "fdiv"}.items():
    _define(getattr(operator, _name), functools.partial(getattr(ir.IRBuilder, _instruction), flags=["contract"]))


@_intrinsic
def zeros(_: Any) -> Any:
    """A vector of zeros."""
    return _VECTOR(), lambda *_: _FLOATS(None)


@_intrinsic
def load(_: Any, array: Any, index: Any) -> Any:
    """The values from an index on."""
    return _VECTOR(array, types.intp), lambda *call: call[1].load(_pointer(*call), align=4)


@_intrinsic
def store(_: Any, array: Any, index: Any, vector: Any) -> Any:
    """Write the values from an index on."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> None:
        builder.store(values[2], _pointer(context, builder, signature, values), align=4)

    return types.none(array, types.intp, _VECTOR), lower


def _of_llvm(name: str) -> Any:
    """Wrap LLVM's unary intrinsic ``name`` for vectors."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> Any:
        kind = ir.FunctionType(_FLOATS, [_FLOATS])
        return builder.call(cgutils.get_or_insert_function(builder.module, kind, f"llvm.{name}.v8f32"), values)

    return _intrinsic(lambda _, vector: (_VECTOR(_VECTOR), lower))


root, floor, magnitude = map(_of_llvm, ("sqrt", "floor", "fabs"))


@_intrinsic
def total(_: Any, vector: Any) -> Any:
    """The sum of the lanes."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> Any:
        sums = values[0]
        for half in (4, 2, 1):
            sums = builder.fadd(sums, builder.shuffle_vector(sums, sums, _INDICES([k ^ half for k in range(LANES)])))
        return builder.extract_element(sums, ir.IntType(32)(0))

    return types.float32(_VECTOR), lower


@_intrinsic
def gather(_: Any, image: Any, x: Any, y: Any) -> Any:
    """An image's values in the rows y at the columns x and x + 1. Both are whole numbers."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> Any:
        array, pairs = (
            context.make_array(image)(context, builder, values[0]),
            ir.VectorType(ir.IntType(64), LANES)(None),
        )
        width = builder.trunc(builder.extract_value(array.shape, 1), ir.IntType(32))
        columns, rows = (builder.fptosi(of, _INDICES) for of in values[1:])
        indices = builder.add(builder.mul(rows, _broadcast(builder, width)), columns)
        for lane in map(ir.IntType(32), range(LANES)):
            first = builder.gep(array.data, [builder.extract_element(indices, lane)])
            pair = builder.load(builder.bitcast(first, ir.IntType(64).as_pointer()), align=4)
            pairs = builder.insert_element(pairs, pair, lane)
        both = builder.bitcast(pairs, ir.VectorType(ir.FloatType(), 2 * LANES))
        return cgutils.pack_array(builder, _even_and_odd(builder, both))

    return types.UniTuple(_VECTOR, 2)(image, _VECTOR, _VECTOR), lower


@_intrinsic
def store_apart(_: Any, array: Any, even: Any, odd: Any, vector: Any) -> Any:
    """Write the even lanes from one index on, and the odd ones from another."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> None:
        for index, half in zip(values[1:3], _even_and_odd(builder, values[3]), strict=True):
            pointer = _pointer(context, builder, signature, (values[0], index))
            builder.store(half, builder.bitcast(pointer, half.type.as_pointer()), align=4)

    return types.none(array, types.intp, types.intp, _VECTOR), lower


def _even_and_odd(builder: Any, vector: Any) -> list[Any]:
    lanes = list(range(vector.type.count))
    indices = ir.VectorType(ir.IntType(32), len(lanes) // 2)
    return [builder.shuffle_vector(vector, vector, indices(lanes[k::2])) for k in (0, 1)]
