"""Schedules of CronJobs, as people write them and as Kubernetes has them."""

import re
from datetime import date, timedelta
from itertools import pairwise

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from consul_cluster.addons.snapshots.schedules import longest_pause, schedule
from consul_cluster.settings.problems import Refusal
from tests.support.add_ons import added
from tests.support.graph import SNAPSHOTS, development


@pytest.mark.parametrize(
    "text", ["0 * * * *", "*/15 0-6,12 1,15 * 1-5", "5/15 * * * *", "59 23 31 12 6", "0 0 29 2 *", "0 0 31 2 1"]
)
def test_a_schedule_of_numbers_stays(text: str) -> None:
    assert schedule(text) == text


@pytest.mark.parametrize(
    ("text", "numbers"),
    [
        ("@daily", "0 0 * * *"),
        ("@Hourly", "0 * * * *"),
        ("0 3 * * MON-FRI", "0 3 * * 1-5"),
        ("0 3 * jan,Jul Sun", "0 3 * 1,7 0"),
        ("0 3 * * 7", "0 3 * * 0"),
        ("0 3 * * 07", "0 3 * * 0"),
        ("0 3 * * 5-7", "0 3 * * 0,5,6"),
        ("0 3 * * SAT-SUN", "0 3 * * 0,6"),
        ("0 3 ? * 1", "0 3 * * 1"),
        ("0\t3  * * *", "0 3 * * *"),
    ],
)
def test_other_forms_become_numbers(text: str, numbers: str) -> None:
    assert schedule(text) == numbers


@pytest.mark.parametrize(
    "text",
    [
        *("", "* * * *", "0 0 3 * * *", "60 * * * *", "* 24 * * *", "* * 0 * *", "* * * 13 *", "* * * * 8"),
        *("5-1 * * * *", "*/0 * * * *", "1, * * * *", "٣ * * * *", "* * * * FRI-MON", "* * MON * *", "@every 1h"),
        *("0 0 L * *", "0 0 LW * *", "0 0 * * 5L", "0 0 * * 1#2", "0 0 *,32 * *", f"*/{2**64} * * * *"),
    ],
)
def test_what_is_no_schedule_is_refused(text: str) -> None:
    with pytest.raises(Refusal):
        schedule(text)


@pytest.mark.parametrize("text", ["0 3 31 2 *", "0 0 30 feb *", "0 0 31 4,6,9,11 *"])
def test_a_schedule_without_a_date_is_refused(text: str) -> None:
    with pytest.raises(Refusal, match="never"):
        schedule(text)


@pytest.mark.parametrize(
    ("text", "hours"),
    [
        *(("@hourly", 1), ("0 1,3 * * *", 22), ("@daily", 24), ("0 3 * * MON-FRI", 72), ("@weekly", 168)),
        *(("0 3 1 * 1", 168), ("@monthly", 31 * 24), ("0 0 29 2 *", (4 * 365 + 1) * 24)),
        # Debian's cron reads the first three otherwise.
        *(("0 3 */2 * 1", 48), ("0 3 * * 1/2", 72), ("0 3 1,* * 1", 168), ("0 3 */1 * 1", 168)),
        *(("0 0 31 2 1", 8232), ("0 0 31 2 */1", 338 * 24)),
    ],
)
def test_the_longest_pause_of_a_schedule(text: str, hours: int) -> None:
    assert longest_pause(schedule(text)) == hours


@pytest.mark.parametrize("text", ["0 0 31 2 */1", "0 0 31 apr 1,*"])
@pytest.mark.parametrize(
    ("field", "key"), [("snapshot_schedule", "snapshotSchedule"), ("snapshot_test_schedule", "snapshotTestSchedule")]
)
def test_an_accepted_schedule_without_a_date_gets_a_warning(field, key, text):
    (warning,) = added(development(**SNAPSHOTS | {field: text})).warnings
    assert f"{key}: it would never run" in warning


@st.composite
def fields(draw: st.DrawFn, least: int, most: int) -> tuple[str, set[int], bool]:
    """Draw a field, its numbers, and whether it counts as *, by the rules of Kubernetes' parser, robfig/cron."""
    parts, numbers, star = [], set(), False
    for _ in range(draw(st.integers(1, 2))):
        start = draw(st.integers(least, most))
        end, step = draw(st.integers(start, most)), draw(st.sampled_from([0, 0, 1, 2, 3, 15]))
        forms = {"*": (least, most), f"{start}-{end}": (start, end), f"{start}": (start, most if step else start)}
        text, (start, end) = draw(st.sampled_from([*forms.items()]))
        parts.append(f"{text}/{step}" if step else text)
        numbers.update(range(start, end + 1, step or 1))
        star |= text == "*" and step <= 1
    return ",".join(parts), numbers, star


@settings(max_examples=30, derandomize=True, database=None, deadline=None)
@given(fields(0, 23), fields(1, 31), fields(1, 12), fields(0, 6))
def test_a_schedule_runs_when_kubernetes_runs_it(hours, days, months, weekdays) -> None:
    text = f"0 {hours[0]} {days[0]} {months[0]} {weekdays[0]}"
    match = all if days[2] or weekdays[2] else any
    runs = [
        each.toordinal() * 24 + hour
        for each in (date(2028, 1, 1) + timedelta(number) for number in range(5 * 366))
        if each.month in months[1] and match((each.day in days[1], each.isoweekday() % 7 in weekdays[1]))
        for hour in sorted(hours[1])
    ]
    assume(runs)
    assert schedule(text) == text
    assert longest_pause(text) == max(later - earlier for earlier, later in pairwise(runs))


@settings(max_examples=200, derandomize=True, database=None, deadline=None)
@given(st.integers(0, 4), st.lists(st.sampled_from([*"*?,-/0137L#", "07", "sun", "FEB"]), min_size=1, max_size=4))
def test_a_field_is_refused_or_becomes_one_that_kubernetes_accepts(index: int, pieces: list[str]) -> None:
    try:
        numbers = schedule(" ".join("".join(pieces) if each == index else "*" for each in range(5)))
    except Refusal:
        return
    least, most = [(0, 59), (0, 23), (1, 31), (1, 12), (0, 6)][index]
    for part in numbers.split()[index].split(","):
        found = re.fullmatch(r"(?:\*|(\d+)(?:-(\d+))?)(?:/0?[1-9]\d?)?", part)
        assert found
        assert least <= int(found[1] or least) <= int(found[2] or found[1] or most) <= most
