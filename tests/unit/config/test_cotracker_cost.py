"""CoTracker's estimates, against measurements of its real package with synthetic weights."""

import pytest

from everypoint.config.cost import Size
from everypoint.config.cotracker_cost import call_megabytes, source_cost, tracking_cost
from everypoint.config.matches import CotrackerMatches, CotrackerOptions


def test_time_depends_on_the_points_and_not_on_the_pixels():
    few, many = (source_cost(CotrackerMatches(grid=grid), Size(8, 64, 96)).seconds for grid in (12, 96))
    assert many > 20 * few
    assert source_cost(CotrackerMatches(grid=12), Size(8, 640, 960)).seconds == few
    assert 2 * tracking_cost(CotrackerOptions(), 8, 96).seconds == pytest.approx(38, rel=0.2)  # there and back


def test_memory_grows_with_the_video_only_for_offline_models_and_stops_at_points_at_once():
    offline, online = CotrackerOptions(), CotrackerOptions(model="cotracker3-online")
    assert call_megabytes(offline, 250, 1024) > 11_000 > call_megabytes(online, 250, 1024)
    assert call_megabytes(online, 2500, 1024) == call_megabytes(online, 250, 1024)
    assert call_megabytes(offline, 250, 10**5) == call_megabytes(offline, 250, 1024)
