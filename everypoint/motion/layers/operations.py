"""Marks the functions that a back end may compile, or replace by a faster form.

A method is written in plain torch, and never asks how it runs. See :mod:`everypoint.motion.backends`.
"""

import contextlib
import functools
import inspect
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any

import torch

type Runner = Callable[..., Any]  # takes an operation, and then the arguments of its call

_RUNNER: ContextVar[Runner | None] = ContextVar("runner", default=None)


def operation[**Arguments, Result](function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """Mark a function of tensors that has no side effect."""

    @functools.wraps(function)
    def marked(*arguments: Arguments.args, **options: Arguments.kwargs) -> Result:
        runner = None if torch.compiler.is_compiling() else _RUNNER.get()
        return function(*arguments, **options) if runner is None else runner(marked, *arguments, **options)

    return marked


def plain[**Arguments, Result](marked: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """An operation as it is written. The operations that it calls still go to the present runner."""
    return inspect.unwrap(marked)


@contextlib.contextmanager
def run_by(runner: Runner | None) -> Iterator[None]:
    """Hand this thread's calls of operations to ``runner`` within a block. With None, they run in their plain form."""
    token = _RUNNER.set(runner)
    try:
        yield
    finally:
        _RUNNER.reset(token)
