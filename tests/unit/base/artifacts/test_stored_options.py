"""The options that earlier releases stored still read, although presets and options have been deleted since."""

import pytest
import yaml

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.run_options import load_run_options

STORED = {
    "methods": ["chain-multi", "best", "planes", "mine", "finer", "motion-model"],
    "queries": {"grid": 7},
    "per_video": {"clip": {"methods": ["best-model", "cpu"]}},
    "variants": {"mine": {"preset": "planes"}, "finer": {"preset": "best", "direct": {}, "flow": {"quality": "fast"}}},
    "overrides": {
        "all": {"rival": None, "flow": {"gaps": [1, 2]}},
        "fast": {"flow": {"quality": "medium"}},
        "quick": {"looks": None, "flow": {"quality": "ultrafast"}},
        "planes": {"optimize": {"steps": 3}},
        "motion-model": {"second_tracker": {}, "optimize": {"steps": 9}},
    },
}


@pytest.mark.parametrize("file", ["run-options.json", "config.yaml"])
def test_what_still_exists_is_kept(tmp_path, caplog, file):
    if file.endswith("json"):
        atomic.write_json(tmp_path / file, STORED)
    else:
        (tmp_path / file).write_text(yaml.safe_dump(STORED))
    config = load_run_options(tmp_path)
    assert (config.methods, config.queries.grid) == (("quick", "finer", "motion-model"), 7)
    assert config.per_video["clip"].methods == ("quick",)
    assert config.variants["finer"].changes == {"flow": {"quality": "fast"}}
    assert config.overrides == {
        "all": {"flow": {"gaps": [1, 2]}},
        "quick": {"flow": {"quality": "ultrafast"}},
        "motion-model": {"optimize": {"steps": 9}},
    }
    assert not caplog.messages
