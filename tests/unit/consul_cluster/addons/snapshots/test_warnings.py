"""The warning about snapshots that are rarer than their alert allows."""

from tests.support.add_ons import added
from tests.support.graph import SNAPSHOTS, development


def test_a_pause_that_would_fire_the_alert_is_a_warning():
    weekdays = SNAPSHOTS | {"snapshot_schedule": "0 3 * * 1-5"}
    (warning,) = added(development(**weekdays)).warnings
    assert "snapshotMaxAgeHours: up to 72 hours pass between two snapshots" in warning
    assert warning.endswith("Set 73 or more")
    assert not added(development(**weekdays, snapshot_max_age_hours=73)).warnings
