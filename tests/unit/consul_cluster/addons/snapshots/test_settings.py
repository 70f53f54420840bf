"""The schedules of snapshots, and where they are stored."""

import pytest

from consul_cluster.settings import SettingsError
from tests.support.parsed_settings import assert_refused, parse


@pytest.mark.parametrize(
    ("others", "key", "value"),
    [
        pytest.param({}, "snapshotSchedule", '"hourly"', id="a schedule that is none"),
        pytest.param({}, "snapshotSchedule", '"٣٠ ٣ * * *"', id="a schedule in other digits"),
        pytest.param(
            {}, "snapshotUrl", '"https://bucket.s3.eu-west-1.amazonaws.com/folder"', id="a bucket in the host"
        ),
        pytest.param({}, "snapshotUrl", '"https://s3.example.com/a"', id="a bucket's name too short"),
        pytest.param({}, "snapshotTestSchedule", '""', id="no test of snapshots"),
        pytest.param({}, "snapshotUrl", '"https://key:secret@s3.example.com/backups"', id="credentials in a URL"),
        pytest.param({}, "snapshotUrl", '"https://s3.example.com"', id="no bucket"),
        pytest.param({}, "snapshotsKept", "0", id="no snapshot kept"),
    ],
)
def test_an_invalid_setting_is_one_error(others: dict[str, str], key: str, value: str) -> None:
    assert_refused(others, key, value)


@pytest.mark.parametrize(
    ("key", "value", "wanted"),
    [
        ("snapshotSchedule", "0 * * * *", "snapshotClaim"),
        ("snapshotUrl", "https://s3.example.com/backups", "snapshotCredentials"),
    ],
)
def test_a_setting_that_requires_another_one_names_it(key: str, value: str, wanted: str) -> None:
    with pytest.raises(SettingsError) as raised:
        parse({key: value})
    assert [problem.key for problem in raised.value.problems] == [wanted]


def test_snapshots_go_to_one_place() -> None:
    places = {"snapshotClaim": "backups", "snapshotUrl": "https://s3.example.com/a", "snapshotCredentials": "s3"}
    with pytest.raises(SettingsError, match="snapshotUrl"):
        parse(places | {"snapshotSchedule": "0 * * * *"})


@pytest.mark.parametrize(
    ("changed", "hours"),
    [
        ({}, 24),
        ({"snapshotSchedule": "@weekly"}, 168),
        ({"snapshotTestSchedule": "0 3 * * MON-FRI"}, 72),
        ({"snapshotSchedule": "", "snapshotTestSchedule": "@weekly"}, 0),
    ],
)
def test_the_longest_pause_of_snapshots_and_their_tests(changed: dict[str, str], hours: int) -> None:
    settings = parse({"snapshotClaim": "backups", "snapshotSchedule": "@hourly"} | changed)
    assert settings.snapshot_pause_hours == hours


@pytest.mark.parametrize(
    ("url", "port"),
    [
        ("", None),
        ("https://s3.example.com/backups", 443),
        ("http://s3/backups", 80),
        ("https://s3:9000/backups/a", 9000),
    ],
)
def test_the_port_of_the_bucket(url: str, port: int | None) -> None:
    assert parse({"snapshotCredentials": "s3", "snapshotUrl": url}).snapshot_port == port
