"""Simulates scenes of robosuite and Meta-World. The order of the random draws defines the clips."""

import importlib.metadata
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple
from xml.etree import ElementTree

import mujoco
import numpy as np

GROCERIES = ("Can_main", "Bread_main", "Milk_main")
CUBES = ("cubeA_main", "cubeB_main", "cubeC_main")
# The task, robot, gripper, camera, lifted bodies and frames of each scene. All others are tasks of Meta-World.
ROBOSUITE = {
    "stack": ("Stack", "Sawyer", "Robotiq85Gripper", "near", CUBES, 250),
    "cubes": ("Stack", "Panda", "default", "agentview", CUBES[:2], 120),
    "bins": ("PickPlace", "Panda", "default", "agentview", GROCERIES, 120),
    "wrist": ("PickPlace", "Panda", "default", "robot0_eye_in_hand", GROCERIES, 120),
}
META_WORLD_FRAMES = 96
DESCEND, LIFT, CARRY, RETREAT, CYCLE = 16, 38, 54, 78, 84  # the steps at which the phases of one transfer begin
GRIPPING, TURNING = range(30, 72), range(41, 66)


class Episode(NamedTuple):
    """A finished simulation, and how to film it."""

    model: mujoco.MjModel
    poses: list[np.ndarray]  # qpos in each frame
    camera: str
    drawn_groups: tuple[int, ...]  # of MuJoCo's six groups of shapes
    robot_prefixes: tuple[str, ...]  # of the names of the robot's bodies


def simulate(scene: str, seed: int) -> Episode:
    """Run one episode."""
    np.random.seed(seed)  # noqa: NPY002 - the simulators draw from the global generator
    return _robosuite(scene, seed) if scene in ROBOSUITE else _meta_world(scene, seed)


def _meta_world(task: str, seed: int) -> Episode:
    import metaworld
    from metaworld.policies import ENV_POLICY_MAP

    env = metaworld.ALL_V3_ENVIRONMENTS_GOAL_OBSERVABLE[f"{task}-v3-goal-observable"](seed=seed)
    policy, camera = ENV_POLICY_MAP[f"{task}-v3"](), env.model.camera("corner")
    camera.fovy = 24
    mujoco.mju_mulQuat(camera.quat, camera.quat.copy(), np.array([0, 0, 0, 1.0]))  # it is mounted upside down
    observation, poses = env.reset()[0], []
    for _ in range(META_WORLD_FRAMES):
        observation = env.step(np.clip(policy.get_action(observation), -1, 1))[0]
        poses.append(env.data.qpos.copy())
    return Episode(env.model, poses, "corner", (0, 1, 2), ("right", "left", "hand", "head", "screen"))


def _robosuite(scene: str, seed: int) -> Episode:
    import robosuite

    task, robot, gripper, camera, bodies, frames = ROBOSUITE[scene]
    random = np.random.default_rng(seed)
    headless = {"has_offscreen_renderer": False, "use_camera_obs": False}
    env = robosuite.make(task, robots=robot, gripper_types=gripper, seed=seed, ignore_done=True, **headless)
    if scene == "stack":
        env.set_xml_processor(lambda xml: _like_rgb_stacking(xml, random))
    env.reset()
    for _ in range(10):  # the objects settle, and the gripper opens
        env.step(np.r_[np.zeros(6), -1])
    poses = list(_pick_and_place(env, random.permutation(bodies), frames, random))
    return Episode(env.sim.model._model, poses, camera, (1,), ("robot", "gripper"))


def _pick_and_place(env: Any, bodies: np.ndarray, frames: int, random: np.random.Generator) -> Iterator[np.ndarray]:
    """Yield the poses of a robot that lifts each body, turns it, and drops it on the next one."""
    data, hand = env.sim.data._data, env.robots[0].eef_site_id["right"]
    for frame in range(frames):
        transfer, step = divmod(frame, CYCLE)
        load, base = (data.body(bodies[(transfer + k) % len(bodies)]).xpos.copy() for k in (0, 1))
        if step == 0:
            spin = random.uniform(0.1, 0.25) * (-1) ** transfer
        if step < LIFT:
            lifted = load + np.r_[random.uniform(-0.08, 0.08, 2), 0.14]
            goal = load + np.r_[0, 0, 0.1 if step < DESCEND else 0]
        elif step < CARRY:
            goal = lifted
        else:
            goal = base + np.r_[0, 0, 0.075 if step < RETREAT else 0.16]
        velocity = np.clip(18 * (goal - data.site_xpos[hand]), -0.9, 0.9)
        env.step(np.r_[velocity, 0, 0, spin * (step in TURNING), 1 if step in GRIPPING else -1])
        yield data.qpos.copy()


def _like_rgb_stacking(xml: str, random: np.random.Generator) -> str:
    """The stacking scene without textures, with three of RGB-Stacking's shapes for its cubes, and a near camera."""
    root, add = ElementTree.fromstring(xml), ElementTree.SubElement
    package = Path(importlib.metadata.distribution("dm-robotics-manipulation").locate_file("dm_robotics"))
    world, meshes = root.find("worldbody"), sorted(package.rglob("test_triplets/[rgb][235]_*.stl"))
    for geom in root.iter("geom"):
        name = geom.get("name", "")
        if name.startswith(("table", "wall", "floor")) and geom.attrib.pop("material", None):
            geom.set("rgba", "0.45 0.45 0.47 1" if name.startswith("table") else "0.25 0.25 0.27 1")
        if name.startswith("cube"):  # the task needs them, so they are shrunk and not drawn
            geom.attrib.update(group="3", size="0.002 0.002 0.002")
    third = add(world, "body", name=CUBES[2], pos=f"0.12 {random.choice([-0.12, 0.12])} 0.84")
    add(third, "freejoint", name="cubeC_joint")
    for letter, colour in {"A": "1 0 0 1", "B": "0 1 0 1", "C": "0 0 1 1"}.items():
        add(root.find("asset"), "mesh", name=letter, file=str(random.choice(meshes)))
        body, shape = root.find(f".//body[@name='cube{letter}_main']"), {"type": "mesh", "mesh": letter}
        add(body, "geom", shape, name=f"shape{letter}", group="0", density="500", condim="4")
        add(body, "geom", shape, name=f"look{letter}", group="1", rgba=colour, contype="0", conaffinity="0")
    y = 0.26 * random.choice([-1, 1])
    add(world, "camera", name="near", pos=f"0.46 {y} 1.22", xyaxes=f"{-y} 0.46 0 -0.46 {-y} 0.78", fovy="42")
    return ElementTree.tostring(root, encoding="unicode")
