"""A digest of a plug-in's code and data files, without comments, layout and definitions that it never uses."""

import ast
import functools
import hashlib
import importlib.util
from collections.abc import Container, Iterable, Iterator

from everypoint.config.extensions.package_files import ProjectFiles

WHOLE = "*"  # stands for all names of a module
IMPORTERS = ("import_module", "__import__")  # functions that import by a computed name
DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)
Reference = tuple[str, str]  # a module, and a name at its top level


def source_digest(module: str, name: str = WHOLE, more_modules: Iterable[str] = ()) -> str:
    """The digest of a name in an imported module, with all that it uses of its own project. Nothing is executed.

    ``more_modules`` count as a whole. A module without a source file has a constant digest.
    """
    package, pending = _Package(ProjectFiles(module)), {(module, name), *((other, WHOLE) for other in more_modules)}
    seen, statements = set(), set()
    defined_names = functools.cache(_defined_names)
    while pending:
        if (reference := pending.pop()) in seen:
            continue
        seen.add(reference)
        owner, wanted = reference
        for statement in package.statements(owner):
            if statement in statements:  # all its references are known
                continue
            defined = defined_names(statement)
            if isinstance(statement, (ast.Import, ast.ImportFrom)) and defined and wanted != WHOLE:
                pending.update(package.imports(owner, statement, wanted))
            elif wanted == WHOLE or wanted in defined or not defined:
                statements.add(statement)
                pending.update(package.references(owner, statement))
    modules = sorted({owner for owner, _ in seen})
    code = [ast.unparse(one) for owner in modules for one in package.statements(owner) if one in statements]
    data = sorted({digest for owner in modules for digest in package.data_digests(owner, statements)})
    return hashlib.sha256(ascii([name, sorted(seen), code, *data]).encode()).hexdigest()[:12]


def _defined_names(statement: ast.stmt) -> set[str]:
    """The names that a statement defines. Empty, so that it always counts, unless it is a plain definition."""
    if isinstance(statement, DEFINITIONS):
        return set() if statement.decorator_list else {statement.name}  # a decorator may register it
    if isinstance(statement, (ast.Import, ast.ImportFrom)):
        return set(map(_bound_name, statement.names)) - {WHOLE}
    if isinstance(statement, ast.Assign) and all(isinstance(target, ast.Name) for target in statement.targets):
        return set(map(ast.unparse, statement.targets))
    return set()


def _bound_name(alias: ast.alias) -> str:
    return alias.asname or alias.name.partition(".")[0]


class _Package:
    """The parsed source of a plug-in."""

    def __init__(self, files: ProjectFiles) -> None:
        self._files = files
        self._parsed: dict[str, list[ast.stmt]] = {}

    def statements(self, module: str) -> list[ast.stmt]:
        """The top level of a module, without docstrings; empty for the modules of other packages."""
        if module not in self._parsed:
            self._parsed[module] = _parse(file.read_bytes()) if (file := self._files.file(module)) else []
        return self._parsed[module]

    def data_digests(self, module: str, used: Container[ast.stmt]) -> Iterator[str]:
        """The hashes of the data files that the ``used`` statements of a module name in string literals."""
        nodes = (node for statement in self.statements(module) if statement in used for node in ast.walk(statement))
        texts = {node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)}
        for path in set(self._files.data_files(module, texts)):
            with open(path, "rb") as file:
                yield hashlib.file_digest(file, "sha256").hexdigest()

    def references(self, module: str, statement: ast.stmt) -> Iterator[Reference]:
        """All names that a statement may read or import."""
        for node in ast.walk(statement):
            if isinstance(node, ast.Name):
                yield module, node.id
            elif isinstance(node, (ast.Import, ast.ImportFrom)):
                yield from self.imports(module, node, WHOLE)
            elif isinstance(node, ast.Call) and ast.unparse(node.func).endswith(IMPORTERS):
                texts = [str(part.value) for part in ast.walk(node) if isinstance(part, ast.Constant)]
                for text in texts or [module]:
                    yield from ((other, WHOLE) for other in self._files.modules_named_by(text))

    def imports(self, module: str, statement: ast.Import | ast.ImportFrom, name: str) -> Iterator[Reference]:
        """What an import binds to a name."""
        for alias in (alias for alias in statement.names if name in (WHOLE, _bound_name(alias))):
            if isinstance(statement, ast.Import):
                yield alias.name, WHOLE
                parent = "" if alias.asname else alias.name
                while parent := parent.rpartition(".")[0]:  # `import a.b` also makes the names of a available
                    if self.statements(parent):
                        yield parent, WHOLE
                continue
            source = statement.module or ""
            is_package = (file := self._files.file(module)) is not None and file.stem == "__init__"
            if 0 < statement.level <= module.count(".") + is_package:
                parent = module if is_package else module.rpartition(".")[0]
                source = importlib.util.resolve_name("." * statement.level + source, parent)
            yield source, alias.name
            yield f"{source}.{alias.name}", WHOLE  # it may be a module


def _parse(source: bytes) -> list[ast.stmt]:
    try:
        tree = ast.parse(source)
    except SyntaxError, ValueError:  # the job that imports this module reports it
        return [ast.Expr(ast.Constant(source))]
    for node in ast.walk(tree):
        if isinstance(node, (ast.Module, *DEFINITIONS)) and ast.get_docstring(node) is not None:
            node.body = node.body[1:]
    return tree.body
