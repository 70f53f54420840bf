"""Schedules of CronJobs. Pure.

cronsim parses and evaluates them. It follows Debian's cron, so this module translates what Kubernetes reads otherwise.
https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/#schedule-syntax
"""

import re
from datetime import datetime
from itertools import pairwise, takewhile

from cronsim import CronSim, CronSimError

from consul_cluster.settings.problems import Refusal

NEVER_RUNS = "it would never run: no such month has this day"

_NICKNAMES = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}

_MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]
_WEEKDAYS = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"]

# These five years have two 29ths of February.
_START, _END = datetime(2027, 12, 31, 23, 59), datetime(2033, 1, 4)


def schedule(text: str) -> str:
    """Return a schedule as Kubernetes' CronJobs have it: five fields of numbers.

    Raises Refusal if the text is no schedule, or has no date on which it would run.
    """
    fields = _NICKNAMES.get(text.lower(), text).lower().replace("?", "*").split()
    if len(fields) != 5:
        raise Refusal()
    minute, hour, day, month, weekday = fields
    month = _with_numbers(month, dict(zip(_MONTHS, range(1, 13), strict=True)))
    weekday = _without_seven(_with_numbers(weekday, dict(zip(_WEEKDAYS, range(7), strict=True))))
    # cronsim has one error for an invalid day and for a day that the months lack, so check the months apart.
    _runs(f"{minute} {hour} {day} * {weekday}")
    _runs(f"* * * {month} *")
    numbers = f"{minute} {hour} {day} {month} {weekday}"
    # Refuse only the weekday *. Existing stacks may have "0 0 31 2 */1", which gets a warning.
    if weekday == "*" and never_runs(numbers):
        raise Refusal(NEVER_RUNS)
    return numbers


def never_runs(numbers: str) -> bool:
    """Return whether a schedule with valid fields has no date."""
    try:
        _runs(numbers)
    except Refusal:
        return True
    return False


def longest_pause(numbers: str) -> int:
    """Return the most hours between two runs of a schedule that `schedule` has returned, without the minutes."""
    _, hour, day, month, weekday = numbers.split()
    hours = sorted(_runs(f"0 {hour} * * *").hours)
    # The alerts need a limit even if the schedule never runs.
    dates = _runs(f"0 0 * {month} *" if never_runs(numbers) else f"0 0 {day} {month} {weekday}")
    runs = [each.toordinal() * 24 + start for each in takewhile(lambda each: each < _END, dates) for start in hours]
    return max(later - earlier for earlier, later in pairwise(runs))


def _with_numbers(field: str, names: dict[str, int]) -> str:
    """Return a field with numbers for names."""
    return re.sub(r"\b[a-z]{3}\b", lambda name: str(names.get(name[0], name[0])), field)


def _without_seven(weekdays: str) -> str:
    """Return a list of weekdays in which Sunday is 0: people also write 7, and end a week with it."""
    parts = [re.sub("^([1-6])-0(?=/|$)", r"\1-7", part) for part in weekdays.split(",")]
    for index, part in enumerate(parts):
        if re.search("(^|-)0?7", part):
            parts[index] = ",".join(str(day) for day in range(7) if {day, day + 7} & _runs(f"* * * * {part}").weekdays)
    return ",".join(parts)


def _runs(numbers: str) -> CronSim:
    """Return the times at which Kubernetes runs a schedule. Raises Refusal if there are none, or it is invalid."""
    # Kubernetes refuses cronsim's L, W and #, and very long numbers.
    if re.search("[^0-9*,/ -]|[0-9]{3}", numbers):
        raise Refusal()
    minute, hour, day, month, weekday = numbers.split()
    # A step such as 1/2 ends on Saturday, not on Sunday.
    weekday = re.sub("(^|,)(0?[0-6])/", r"\1\2-6/", weekday)
    try:
        return CronSim(f"{minute} {hour} {_days(day, '1-31')} {month} {_days(weekday, '0-6')}", _START)
    except CronSimError:
        raise Refusal() from None


def _days(field: str, whole: str) -> str:
    """Return days or weekdays that begin with * only if they have * or */1. Otherwise a run needs just one of both."""
    return ("*," if re.search(r"\*(/0?1)?(,|$)", field) else "") + field.replace("*/", f"{whole}/")
