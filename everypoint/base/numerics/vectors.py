"""Vectors of eight or sixteen float32 for compiled loops, with ``+ - * /`` between them and with numbers.

numba leaves a loop scalar if it is as short as a row of a patch, or if it touches many arrays that might overlap.
LLVM turns these vectors into the instructions that the processor has. Indices count the values of a C-contiguous
float32 array, and are not checked.
"""

import functools
import math
import operator
from collections.abc import Callable
from typing import Any

import numpy as np
from llvmlite import ir
from numba import types
from numba.core import cgutils
from numba.extending import intrinsic, lower_builtin, models, register_model, type_callable

LANES, WIDE_LANES = 8, 16
_FLOATS = ir.VectorType(ir.FloatType(), LANES)
_intrinsic: Any = intrinsic  # whose functions are called without their first argument


def aligned(values: np.ndarray) -> np.ndarray:
    """A contiguous float32 copy that starts at a cache line, so that no wide vector spans two of them."""
    copy = aligned_array(values.shape, np.empty)
    copy[...] = values
    return copy


def aligned_array(shape: tuple[int, ...], allocate: Callable[..., np.ndarray], first: int = 0) -> np.ndarray:
    """A float32 array from ``np.empty`` or ``np.zeros``, whose value number ``first`` starts a cache line."""
    memory = allocate(math.prod(shape) + WIDE_LANES, np.float32)
    start = (-memory.ctypes.data // memory.itemsize - first) % WIDE_LANES
    return memory[start : start + math.prod(shape)].reshape(shape)


class _Vector(types.Type):
    """numba's type of a vector."""

    def __init__(self, lanes: int) -> None:
        super().__init__(f"float32x{lanes}")
        self.lanes = lanes


_VECTOR, _WIDE_VECTOR = _Vector(LANES), _Vector(WIDE_LANES)
register_model(_Vector)(lambda manager, kind: models.PrimitiveModel(manager, kind, _floats(kind.lanes)))


def _floats(lanes: int) -> Any:
    return ir.VectorType(ir.FloatType(), lanes)


def _integers(lanes: int) -> Any:
    return ir.VectorType(ir.IntType(32), lanes)


def _broadcast(builder: Any, value: Any, lanes: int = LANES) -> Any:
    first = builder.insert_element(ir.VectorType(value.type, lanes)(None), value, ir.IntType(32)(0))
    return builder.shuffle_vector(first, first, _integers(lanes)(None))


def _pointer(context: Any, builder: Any, signature: Any, values: Any, lanes: int = LANES) -> Any:
    data = context.make_array(signature.args[0])(context, builder, values[0]).data
    return builder.bitcast(builder.gep(data, [values[1]]), _floats(lanes).as_pointer())


def _define(function: Any, instruction: Any) -> None:
    """Register a binary function for vectors with numba. ``instruction`` emits its LLVM code."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> Any:
        def as_vector(value: Any, kind: Any) -> Any:
            if isinstance(kind, _Vector):
                return value
            return _broadcast(builder, context.cast(builder, value, kind, types.float32), signature.return_type.lanes)

        return instruction(builder, *map(as_vector, values, signature.args))

    type_callable(function)(lambda _: lambda a, b: next((of for of in (a, b) if isinstance(of, _Vector)), None))
    for kinds in ((_Vector, _Vector), (_Vector, types.Number), (types.Number, _Vector)):
        lower_builtin(function, *kinds)(lower)


def larger(a: Any, b: Any) -> Any:
    """The larger value of each lane; ``b`` where ``a`` is NaN."""
    return a if a > b else b


def smaller(a: Any, b: Any) -> Any:
    """The smaller value of each lane; ``b`` where ``a`` is NaN."""
    return a if a < b else b


_define(smaller, lambda builder, a, b: builder.select(builder.fcmp_ordered("<", a, b), a, b))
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
def load_wide(_: Any, array: Any, index: Any) -> Any:
    """Sixteen values, which fill a register of AVX-512. They do not allow :func:`total`."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> Any:
        return builder.load(_pointer(context, builder, signature, values, WIDE_LANES), align=4)

    return _WIDE_VECTOR(array, types.intp), lower


@_intrinsic
def store(_: Any, array: Any, index: Any, vector: Any) -> Any:
    """Write the values from an index on."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> None:
        builder.store(values[2], _pointer(context, builder, signature, values, vector.lanes), align=4)

    return types.none(array, types.intp, vector), lower


def _of_llvm(name: str) -> Any:
    """Wrap LLVM's unary intrinsic ``name`` for vectors."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> Any:
        kind, lanes = ir.FunctionType(values[0].type, [values[0].type]), values[0].type.count
        return builder.call(cgutils.get_or_insert_function(builder.module, kind, f"llvm.{name}.v{lanes}f32"), values)

    return _intrinsic(lambda _, vector: (vector(vector), lower))


root, floor, rounded, magnitude = map(_of_llvm, ("sqrt", "floor", "rint", "fabs"))


@_intrinsic
def total(_: Any, vector: Any) -> Any:
    """The sum of the lanes."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> Any:
        sums = values[0]
        for half in (4, 2, 1):
            swapped = _integers(LANES)([k ^ half for k in range(LANES)])
            sums = builder.fadd(sums, builder.shuffle_vector(sums, sums, swapped))
        return builder.extract_element(sums, ir.IntType(32)(0))

    return types.float32(_VECTOR), lower


@_intrinsic
def gather(_: Any, image: Any, x: Any, y: Any) -> Any:
    """An image's values in the rows y at the columns x and x + 1. Both are whole numbers."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> Any:
        array = context.make_array(image)(context, builder, values[0])
        pairs = _words(builder, array.data, _pixel_numbers(builder, array, *values[1:]))
        return cgutils.pack_array(builder, _even_and_odd(builder, builder.bitcast(pairs, _floats(2 * x.lanes))))

    return types.UniTuple(x, 2)(image, x, x), lower


@_intrinsic
def gather_colours(_: Any, image: Any, x: Any, y: Any) -> Any:
    """Per channel of an image uint8 [H, W, 3], its values at (x, y), (x + 1, y), (x, y + 1) and (x + 1, y + 1).

    Both are whole numbers, with 0 <= x <= W - 2 and 0 <= y <= H - 2.
    """

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> Any:
        array = context.make_array(image)(context, builder, values[0])
        integers = _integers(x.lanes)
        offsets = builder.mul(_pixel_numbers(builder, array, *values[1:]), integers(3))
        # A word has two bytes more than two pixels. In the lower row they come first, so that it ends in the image.
        row_bytes = builder.extract_value(array.strides, 0)
        lower_row = builder.gep(array.data, [builder.sub(row_bytes, row_bytes.type(2))])
        quarters = []  # of the 16 bytes of both words, RGBRGB.. and ..RGBRGB
        for start in (array.data, lower_row):
            words = builder.bitcast(_words(builder, start, offsets), _integers(2 * x.lanes))
            quarters += _even_and_odd(builder, words)

        def level(byte: int) -> Any:
            shifted = builder.lshr(quarters[byte // 4], integers(8 * (byte % 4)))
            return builder.sitofp(builder.and_(shifted, integers(255)), _floats(x.lanes))

        channels = [[level(first_byte + channel) for first_byte in (0, 3, 10, 13)] for channel in range(3)]
        return cgutils.pack_array(builder, [cgutils.pack_array(builder, corners) for corners in channels])

    return types.UniTuple(types.UniTuple(x, 4), 3)(image, x, x), lower


def _pixel_numbers(builder: Any, image: Any, x: Any, y: Any) -> Any:
    width = builder.trunc(builder.extract_value(image.shape, 1), ir.IntType(32))
    columns, rows = (builder.fptosi(of, _integers(x.type.count)) for of in (x, y))
    return builder.add(builder.mul(rows, _broadcast(builder, width, x.type.count)), columns)


def _words(builder: Any, data: Any, indices: Any) -> Any:
    """Load 64 bits at each index. The processor's own gather instruction is slower on many machines.

    They are loaded as doubles, since LLVM would pass integers through the general registers.
    """
    words = ir.VectorType(ir.DoubleType(), indices.type.count)(None)
    for lane in map(ir.IntType(32), range(indices.type.count)):
        first = builder.gep(data, [builder.zext(builder.extract_element(indices, lane), ir.IntType(64))])
        word = builder.load(builder.bitcast(first, ir.DoubleType().as_pointer()), align=1)
        words = builder.insert_element(words, word, lane)
    return words


@_intrinsic
def store_apart(_: Any, array: Any, even: Any, odd: Any, vector: Any) -> Any:
    """Write the even lanes from one index on, and the odd ones from another."""

    def lower(context: Any, builder: Any, signature: Any, values: Any) -> None:
        for index, half in zip(values[1:3], _even_and_odd(builder, values[3]), strict=True):
            pointer = _pointer(context, builder, signature, (values[0], index))
            builder.store(half, builder.bitcast(pointer, half.type.as_pointer()), align=4)

    return types.none(array, types.intp, types.intp, vector), lower


def _even_and_odd(builder: Any, vector: Any) -> list[Any]:
    lanes = list(range(vector.type.count))
    indices = _integers(len(lanes) // 2)
    return [builder.shuffle_vector(vector, vector, indices(lanes[k::2])) for k in (0, 1)]
