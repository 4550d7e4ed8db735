"""The network of transformers with random weights: our calls against its own session, and what stays in memory."""

import gc

import numpy as np
import pytest
import torch

from everypoint.applications.segmentation.follow import Follower
from everypoint.applications.segmentation.prompts import objects_of
from everypoint.applications.segmentation.sam2 import Features, Memory
from everypoint.applications.segmentation.views import logits_of
from everypoint.correspondences.features.resnet import DEVIATION, MEAN
from everypoint.correspondences.flow.warps import resized
from everypoint.pipeline.jobs.device import prepare
from tests.fakes.cuda import fake_cuda
from tests.unit.applications.segmentation.made import car, meta_of, scene, tiny

pytestmark = pytest.mark.slow  # importing transformers takes seconds

FRAMES, PARTS = scene(range(4, 36, 2))
MASK = resized(np.float32(car(PARTS[0])), (64, 64)) > 0.5


def ours(sam, count):
    """The logits of the frames after the first, each with the memories of all before."""
    first, recent, found = sam.remember(sam.encode(FRAMES[0]), logits_of(MASK)), [], []
    for image in map(sam.encode, FRAMES[1:count]):
        answer = max(sam.decode(sam.recall(image, [first], recent)), key=lambda one: one.quality)
        recent.insert(0, sam.remember(image, answer.logits, answer))
        found.append(answer.logits)
    return np.array(found)


@pytest.mark.parametrize("present", [True, False])
def test_masks_are_those_of_the_librarys_session(tmp_path_factory, present):
    from transformers import Sam2VideoInferenceSession

    sam = tiny(tmp_path_factory)
    sam.network.mask_decoder.pred_obj_score_head.proj_out.bias.fill_(100 if present else -100)
    video = torch.from_numpy(np.float32([(resized(frame, (64, 64)) / 255 - MEAN) / DEVIATION for frame in FRAMES]))
    session = Sam2VideoInferenceSession(video.permute(0, 3, 1, 2), 64, 64, dtype=torch.float32)
    session.add_mask_inputs(session.obj_id_to_idx(1), 0, torch.from_numpy(MASK).float()[None, None])
    session.obj_with_new_inputs = [1]
    theirs = np.array([sam.network(session, frame_idx=t).pred_masks[0, 0].numpy() for t in range(5)])[1:]
    pointer = session.output_dict_per_obj[0]["cond_frame_outputs"][0]["object_pointer"].view(1, -1)
    assert torch.cosine_similarity(sam.remember(sam.encode(FRAMES[0]), logits_of(MASK)).pointer, pointer) > 0.99
    if present:
        assert abs(ours(sam, 5) - theirs).max() < 0.01 * theirs.std()  # it rounds its memories to bfloat16


def test_bfloat16_tells_neighbouring_pixels_apart(tmp_path_factory):
    sam = tiny(tmp_path_factory, precision="bfloat16")
    image = sam.encode(FRAMES[0])
    assert len({sam.decode(image, np.array([[x / 854, 0.5, 1]]))[0].logits.tobytes() for x in range(440, 444)}) == 4


def test_loading_leaves_the_initialisers_of_other_threads_alone(tmp_path_factory):
    sam, seen = tiny(tmp_path_factory), set()
    with torch.nn.modules.module.register_module_module_registration_hook(lambda *_: seen.add(torch.nn.init.uniform_)):
        _ = sam.network
    assert seen == {torch.nn.init.uniform_}


def test_a_gpu_and_bfloat16_give_the_same(tmp_path_factory):
    expected = ours(tiny(tmp_path_factory), 3)
    with fake_cuda():
        found = ours(sam := tiny(tmp_path_factory, prepare("auto")), 3)
        assert sam.encode(FRAMES[0]).positions.is_cuda
    assert abs(found - expected).max() < 1e-3 * expected.std()
    halved = ours(tiny(tmp_path_factory, precision="bfloat16"), 2)
    assert 0 < abs(halved - expected[:1]).mean() < 0.1 * expected.std()  # 8 bits, through some 40 layers


def test_memory_does_not_grow_with_the_video(tmp_path_factory):
    frames, held = np.concatenate([FRAMES, FRAMES[::-1], FRAMES]), {}
    meta, sam = meta_of(frames), tiny(tmp_path_factory, max_gap=1)
    (marked,) = objects_of([], {0: np.uint8(car(PARTS[0]))}, meta, len(frames))
    for t in Follower(sam, frames, meta, marked).fill([b""] * len(frames)):
        if t in (2, 22, 46):
            held[t] = sum(type(one) in (torch.Tensor, Features, Memory) for one in gc.get_objects())
    assert held[2] < held[22] == held[46]
