import json

import pytest

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.marks.reading import read_marks

META = VideoMeta("clip", "", "", 25.0, 30, 100, 200, 100, 200)


@pytest.fixture
def read(tmp_path):
    """Writes a text, bytes or JSON, and reads its marks; those of the whole folder if the name has one."""

    def read(content, name="clip.objects.csv", meta=META, entry=None):
        content = content if isinstance(content, (str, bytes)) else json.dumps(content)
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_bytes(content.encode() if isinstance(content, str) else content)
        return read_marks(tmp_path / name.split("/")[0], meta, entry)

    return read
