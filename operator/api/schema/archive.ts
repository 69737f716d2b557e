/** Declares the fields for the archive of a cluster's log, in the cluster's spec and status. */
import { LEFT_BEHIND } from "./bootstrap.ts";
import { SEEN_DIFFERENCE } from "./difference.ts";
import { choice, int64, list, object, string, time } from "./node.ts";
import type { ObjectNode, Rule } from "./node.ts";
import { ARCHIVE_PLACE, archivePlaceRule, duration, isDuration } from "./shared.ts";

/**
 * Returns the rule that keeps a duration within bounds. Text that is not a duration passes this rule, because the field's pattern
 * already rejects it.
 */
function between(least: string, most: string): readonly Rule[] {
  return [
    {
      rule: `!${isDuration("self")} || (duration(self) >= duration('${least}') && duration(self) <= duration('${most}'))`,
      message: `must be from ${least} to ${most}`,
    },
  ];
}

export const archive: ObjectNode = object(
  "ArchiveSpec",
  "Continuous backup for point-in-time recovery. An archiver pod writes full snapshots and every change to a bucket or a volume. If omitted, the cluster has no archive.",
  {
    ...ARCHIVE_PLACE,
    interval: duration(
      'Time between two writes of new changes to the archive, as a duration from "1s" to "5m". If the cluster is lost, the changes since the last write are lost too.',
      {
        value: "5s",
        rules: between("1s", "5m"),
      },
    ),
    baseEvery: duration(
      'Time between two full snapshots in the archive, as a duration from "1m" to "168h". A restore replays the changes since a snapshot, so a longer time makes it slower.',
      {
        value: "6h",
        rules: between("1m", "168h"),
      },
    ),
    window: duration(
      'How far back in time the cluster can be restored, as a duration from "10m" to "8760h". Must be at least baseEvery. Older files are deleted.',
      {
        value: "168h",
        rules: between("10m", "8760h"),
      },
    ),
    prove: choice(
      "How often to test the archive: Daily, Weekly, or Never. For the test, a Job restores the archive to temporary storage, and compares the result with the cluster's data.",
      ["Never", "Daily", "Weekly"],
      { value: "Daily" },
    ),
  },
  {
    rules: [
      archivePlaceRule,
      {
        rule: `!${isDuration("self.window")} || !${isDuration("self.baseEvery")} || duration(self.window) >= duration(self.baseEvery)`,
        message:
          "archive.window must be at least archive.baseEvery, since every restore begins with a full snapshot: raise it, or lower baseEvery",
        fieldPath: ".window",
      },
    ],
  },
);

export const ARCHIVE_STATUS: ObjectNode = object(
  "ArchiveStatus",
  "The state of the continuous backup that spec.archive configures. Updated at most once a minute. Run kubectl quorate archive for current values.",
  {
    restorableFrom: time("The earliest time that the cluster can be restored to from the archive."),
    restorableTo: time("The latest time that the cluster can be restored to from the archive."),
    revision: int64("The latest etcd revision that can be restored from the archive.", {
      minimum: 0,
    }),
    lagSeconds: int64(
      "How many seconds the archive was behind the cluster when this status was last updated.",
      { minimum: 0 },
    ),
    gaps: list(
      "Time ranges that the cluster cannot be restored to, because their changes are missing from the archive. Lists the latest 16.",
      object("ArchiveGap", "A gap in the archive.", {
        from: time(
          "When the gap in the archive begins. The cluster cannot be restored to a time inside the gap.",
          { required: true },
        ),
        to: time(
          "When the gap in the archive ends. The cluster cannot be restored to a time inside the gap.",
          { required: true },
        ),
      }),
      { maxItems: 16 },
    ),
    provedAt: time(
      "When a test restore of the archive last matched the cluster's data. spec.archive.prove schedules these tests.",
    ),
    leftBehind: LEFT_BEHIND,
    difference: SEEN_DIFFERENCE,
    message: string("A description of the archive's current problem, if it has one.", {
      maxLength: 32768,
    }),
  },
);
