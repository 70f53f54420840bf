"""The settings of scheduled snapshots. Pure."""

import re
from collections.abc import Iterator
from typing import Annotated

from pydantic import AfterValidator, Field

from consul_cluster.addons.snapshots.schedules import longest_pause, schedule
from consul_cluster.settings import CoreSettings
from consul_cluster.settings.kubernetes_syntax import SUBDOMAIN
from consul_cluster.settings.setting import IN_PLACE, Change, Setting
from consul_cluster.settings.topic import Conflict
from consul_cluster.settings.value_types import (
    Host,
    Hours,
    Image,
    OptionalName,
    Word,
    has_valid_port,
    matching,
    only,
    port_of,
)
from consul_cluster.settings.written_forms import without_slash

_SCHEDULE = (
    'five fields in UTC, such as "0 * * * *" for every hour: minute, hour, day of month, month (1-12 or JAN-DEC), day '
    "of week (0-6 or SUN-SAT); or @hourly, @daily, @weekly, @monthly"
)

# restic checks the bucket's name: https://pkg.go.dev/github.com/minio/minio-go/v7/pkg/s3utils
_BUCKET = "[A-Za-z0-9][A-Za-z0-9._-]{1,61}[A-Za-z0-9]"


def _names_bucket_in_path(url: str) -> bool:
    """Return whether a bucket's URL is not the form of AWS in which the host begins with the bucket's name."""
    return not re.search(r"//.+\.s3[.-][^/]*amazonaws\.com", url)


Schedule = Annotated[Word, AfterValidator(schedule)]
OptionalSchedule = Annotated[Word, AfterValidator(lambda text: text and schedule(text))]
PositiveCount = Annotated[int, Field(ge=1, le=1_000_000)]
# A server, a bucket, and optionally folders.
OptionalBucketUrl = Annotated[
    Host,
    AfterValidator(without_slash),
    matching(rf"(https?://{SUBDOMAIN}(:[0-9]{{1,5}})?/{_BUCKET}(/[A-Za-z0-9._-]+)*)?", "a URL"),
    only(has_valid_port),
    only(_names_bucket_in_path),
]


class SnapshotSettings(CoreSettings):
    """The settings of scheduled snapshots."""

    snapshot_schedule: Annotated[
        OptionalSchedule,
        Setting(
            purpose="The schedule for snapshots of all data; empty turns them off",
            allowed=f"empty, or {_SCHEDULE}",
            change=IN_PLACE,
        ),
    ] = ""
    snapshot_test_schedule: Annotated[
        Schedule,
        Setting(
            purpose="The schedule for tests, which restore the last snapshot in a temporary Consul server",
            allowed=_SCHEDULE,
            change=IN_PLACE,
        ),
    ] = "30 3 * * *"
    snapshot_max_age_hours: Annotated[
        Hours,
        Setting(
            purpose="The maximum age of the last tested snapshot, in hours. An alert fires later, and the test refuses "
            "older snapshots",
            allowed="hours, 1 or more",
            change=IN_PLACE,
        ),
    ] = 48
    snapshots_kept: Annotated[
        PositiveCount,
        Setting(
            purpose="How many of the latest snapshots are kept, in addition to 7 daily ones, 8 weekly ones, and those "
            "before the last 3 changes of image",
            allowed="a number from 1 to 1000000",
            change=Change("in place, from the next snapshot on"),
        ),
    ] = 30
    snapshot_claim: Annotated[
        OptionalName,
        Setting(
            purpose="The PersistentVolumeClaim for the snapshots, which you create",
            allowed="the name of a claim in the cluster's namespace; with snapshotSchedule, either this or snapshotUrl",
            change=Change("in place; the old snapshots stay where they are"),
        ),
    ] = ""
    snapshot_url: Annotated[
        OptionalBucketUrl,
        Setting(
            purpose="The S3-compatible bucket for the snapshots, which you create",
            allowed="a URL such as https://s3.example.com/BUCKET/FOLDER, not https://BUCKET.s3.example.com, without a "
            "user name; with snapshotSchedule, either this or snapshotClaim",
            change=Change("in place; the old snapshots stay where they are"),
        ),
    ] = ""
    snapshot_credentials: Annotated[
        OptionalName,
        Setting(
            purpose="The Secret with the credentials for snapshotUrl",
            allowed="the name of a Secret in the cluster's namespace with the key `credentials`, a file such as "
            "~/.aws/credentials, and optionally `ca.pem`, the CA of the server; required if snapshotUrl is not empty",
            change=IN_PLACE,
        ),
    ] = ""
    snapshot_image: Annotated[
        Image,
        Setting(
            purpose="The image with the program restic, which encrypts and stores the snapshots",
            allowed="an image with the tag of a version, or with a digest",
            change=IN_PLACE,
        ),
    ] = "restic/restic:0.18.1"

    @property
    def prepares_upgrades(self) -> bool:
        """Return whether the running servers save a snapshot before an upgrade of Consul."""
        return bool(self.snapshot_schedule)

    @property
    def snapshot_port(self) -> int | None:
        """Return the port of the server of `snapshot_url`; None without it."""
        return port_of(self.snapshot_url) if self.snapshot_url else None

    @property
    def snapshot_pause_hours(self) -> int:
        """Return the most hours between two snapshots, or between two of their tests; 0 without a schedule."""
        if not self.snapshot_schedule:
            return 0
        return max(longest_pause(self.snapshot_schedule), longest_pause(self.snapshot_test_schedule))

    def _conflicts(self) -> Iterator[Conflict]:
        if self.snapshot_schedule and self.snapshot_claim and self.snapshot_url:
            yield Conflict(["snapshot_url"], "snapshotClaim is set too: remove one of the settings")
        elif self.snapshot_schedule and not self.snapshot_claim and not self.snapshot_url:
            yield Conflict(["snapshot_claim"], "the snapshots need a place: set this or snapshotUrl")
        if self.snapshot_url and not self.snapshot_credentials:
            yield Conflict(["snapshot_credentials"], "it is required if snapshotUrl is set")
