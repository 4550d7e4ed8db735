"""What a bundle of fits requests. tests/slurm runs one."""

from types import SimpleNamespace

from everypoint.pipeline.plan.cluster.bundles import bundle_request


def test_a_bundle_requests_one_gpu_and_the_cores_memory_and_time_of_all_members():
    site = {"gres": "gpu:a100:1", "slurm_account": 4711, "mem_mb_per_cpu": 4000}
    members = [site | {"_cores": 1, "mem_mb": megabytes, "runtime": 100} for megabytes in (3000, 5000, 4000)]
    assert bundle_request(members, None) == site | {"_cores": 3, "mem_mb": 12000, "runtime": 300}
    assert bundle_request(members, SimpleNamespace(longest_minutes=lambda _: 240))["runtime"] == 240
