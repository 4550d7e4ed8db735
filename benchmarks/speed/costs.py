"""What jobs took, against what everypoint/pipeline/jobs/costs.py estimates: from the records of any finished run.

    python benchmarks/speed/costs.py CONFIG    in the working directory of the run

For every rule: how many jobs, CPU seconds and memory measured and estimated, and the ratio measured / estimated of the
worst. On a GPU (``--gpu``) elapsed seconds are compared instead. The constants of costs.py were chosen with it.
"""

import argparse
import json
from collections import defaultdict
from pathlib import Path

from everypoint.config.load import read_yaml
from everypoint.pipeline.plan.finishing import log_name
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.resources.needs import Needs


def rows(plan: Plan, gpu: bool) -> dict[str, list[tuple[float, float, float, float]]]:
    """Of every rule: (seconds, estimated seconds, MB, estimated MB) of its jobs that belong to this configuration."""
    needs, found = Needs(plan, here=lambda: not gpu), defaultdict(list)
    steps = (step for video in plan.videos.all_parts() for step in plan.video(video).steps.values())
    for job in (job for step in steps for job in step.jobs()):
        if (record := Path(job.video.results, "logs", f"{log_name(job)}.jsonl")).exists():
            measured = json.loads(record.read_text().splitlines()[-1])
            seconds = measured["s"] if gpu else measured["cpu_time"]
            found[job.stage.name].append((seconds, needs.seconds(job), measured["max_rss"], needs.cost(job).megabytes))
    return found


def main() -> None:
    """The command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("config", type=Path)
    parser.add_argument("--gpu", action="store_true")
    arguments = parser.parse_args()
    plan = make_plan(read_yaml(arguments.config), str(arguments.config))
    print("| rule | jobs | s measured | s estimated | worst ratio | MB measured | MB estimated | worst ratio |")
    print("| --- | --- | --- | --- | --- | --- | --- | --- |")
    for rule, jobs in sorted(rows(plan, arguments.gpu).items()):
        seconds, wanted, memory, expected = (sum(column) / len(jobs) for column in zip(*jobs, strict=True))
        worst = max(job[0] / job[1] for job in jobs), max(job[2] / job[3] for job in jobs)
        line = f"{seconds:.1f} | {wanted:.1f} | {worst[0]:.2f} | {memory:.0f} | {expected:.0f} | {worst[1]:.2f}"
        print(f"| {rule} | {len(jobs)} | {line} |")


if __name__ == "__main__":
    main()
