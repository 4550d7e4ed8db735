"""Digests of code and its data files, without comments, layout and the definitions that it never uses."""

import ast
import functools
import hashlib
import importlib.util
from collections.abc import Container, Iterable, Iterator

from everypoint.config.extensions.package_files import ProjectFiles

WHOLE = "*"  # stands for all names of a module
IMPORTERS = ("import_module", "__import__")  # functions that import by a computed name
DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)
IMPORTS = (ast.Import, ast.ImportFrom)
Reference = tuple[str, str]  # a module, and a name at its top level


def source_digest(module: str, name: str = WHOLE, more_modules: Iterable[str] = ()) -> str:
    """The digest of a name in an imported module, with all that it uses of its own project. Nothing is executed.

    ``more_modules`` count as a whole. A module without a source file has a constant digest.
    """
    package = Package(ProjectFiles(module))
    seen, statements = package.reached({(module, name), *((other, WHOLE) for other in more_modules)})
    modules = sorted({owner for owner, _ in seen})
    code = [ast.unparse(one) for owner in modules for one in package.statements(owner) if one in statements]
    data = sorted({digest for owner in modules for digest in package.data_digests(owner, statements)})
    return hashlib.sha256(ascii([name, sorted(seen), code, *data]).encode()).hexdigest()[:12]


def module_digests(package: Package, roots: Iterable[Reference]) -> dict[str, str]:
    """Map each module to a hash of its top-level statements that are reachable from the ``roots``.

    The order of definitions does not count, nor does the place from which a name of the same package is imported.
    """
    seen, statements = package.reached(roots)
    digests = {}
    for module in sorted({owner for owner, _ in seen}):
        used = [one for one in package.statements(module) if one in statements and not isinstance(one, IMPORTS)]
        imported = [
            (local, original, source)
            for local, original, source in package.imported_names(module)
            if (module, local) in seen or (module, WHOLE) in seen
        ]
        if used or any(source for _, _, source in imported):
            code = map(package.syntax, sorted(used, key=lambda one: sorted(package.defined_names(one))))
            digests[module] = hashlib.sha256(ascii([*code, sorted(imported)]).encode()).hexdigest()[:12]
    return digests


def _syntax(node: object) -> str:
    """A tree as text that is the same in all versions of Python, unlike that of ``ast.dump`` or ``ast.unparse``.

    New versions add fields, which are empty in code that does not use them, so empty fields are left out.
    """
    if isinstance(node, ast.Name):
        return node.id
    if isinstance(node, ast.Constant):
        return ascii(node.value)
    if isinstance(node, ast.AST):
        fields = [f"{name}={_syntax(value)}" for name in node._fields if (value := getattr(node, name, None))]
        return f"{type(node).__name__}({','.join(fields)})"
    return f"[{','.join(map(_syntax, node))}]" if isinstance(node, list) else ascii(node)


def _defined_names(statement: ast.stmt, inert_decorators: Container[str]) -> set[str]:
    """The names that a statement defines. Empty, so that it always counts, unless it is a plain definition."""
    if isinstance(statement, DEFINITIONS):
        may_register = any(_last_name(one) not in inert_decorators for one in statement.decorator_list)
        return set() if may_register else {statement.name}
    if isinstance(statement, IMPORTS):
        return set(map(_bound_name, statement.names)) - {WHOLE}
    if isinstance(statement, ast.Assign) and all(isinstance(target, ast.Name) for target in statement.targets):
        return set(map(ast.unparse, statement.targets))
    return set()


def _last_name(function: ast.expr) -> str:
    """``c`` for ``a.b.c`` or for ``c``; empty for other expressions."""
    return function.attr if isinstance(function, ast.Attribute) else getattr(function, "id", "")


def _bound_name(alias: ast.alias) -> str:
    return alias.asname or alias.name.partition(".")[0]


class Package:
    """The parsed source of a plug-in or a method. Its ``inert_decorators`` are known to register nothing."""

    def __init__(self, files: ProjectFiles, inert_decorators: Container[str] = ()) -> None:
        self._files, self._file = files, functools.cache(files.file)
        self._parsed: dict[str, list[ast.stmt]] = {}
        self.defined_names = functools.cache(functools.partial(_defined_names, inert_decorators=inert_decorators))
        self.syntax = functools.cache(_syntax)
        self._references = functools.cache(lambda module, statement: set(self.references(module, statement)))

    def reached(self, roots: Iterable[Reference]) -> tuple[set[Reference], set[ast.stmt]]:
        """All names that the ``roots`` may use, directly or not, and the statements that define them."""
        pending, seen, statements = set(roots), set[Reference](), set[ast.stmt]()
        while pending:
            seen.add(reference := pending.pop())
            owner, wanted = reference
            for statement in self.statements(owner):
                if statement in statements:  # all its references are known
                    continue
                defined = self.defined_names(statement)
                if defined and wanted != WHOLE and wanted not in defined:
                    continue
                if isinstance(statement, IMPORTS) and defined and wanted != WHOLE:
                    pending |= set(self.imports(owner, statement, wanted)) - seen
                else:
                    statements.add(statement)
                    pending |= self._references(owner, statement) - seen
        return seen, statements

    def imported_names(self, module: str) -> Iterator[tuple[str, str, str]]:
        """Yield the local name, the original name and the source module of each top-level import.

        The source is empty for ``import x``, and for absolute imports from the same package.
        """
        for statement in (one for one in self.statements(module) if isinstance(one, IMPORTS)):
            source = statement.module or "" if isinstance(statement, ast.ImportFrom) else ""
            is_own = source.partition(".")[0] == module.partition(".")[0]
            yield from ((_bound_name(alias), alias.name, "" if is_own else source) for alias in statement.names)

    def statements(self, module: str) -> list[ast.stmt]:
        """The top level of a module, without docstrings; empty for the modules of other packages."""
        if module not in self._parsed:
            self._parsed[module] = _parse(file.read_bytes()) if (file := self._file(module)) else []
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
            elif isinstance(node, IMPORTS):
                yield from self.imports(module, node, WHOLE)
            elif isinstance(node, ast.Call) and _last_name(node.func).endswith(IMPORTERS):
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
            is_package = (file := self._file(module)) is not None and file.stem == "__init__"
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
    _remove_docstrings(tree)
    return tree.body


def _remove_docstrings(node: ast.AST) -> None:
    if isinstance(node, (ast.Module, *DEFINITIONS)) and ast.get_docstring(node, clean=False) is not None:
        node.body = node.body[1:]
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, ast.expr):  # which contains no definitions
            _remove_docstrings(child)
