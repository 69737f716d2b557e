/** Declares the fields for the archive of a cluster's log, in the cluster's spec and status. */
import { choice, int64, list, object, string, time } from "./node.ts";
import type { ObjectNode, Rule } from "./node.ts";
import { ARCHIVE_PLACE, archivePlaceRule, duration, isDuration } from "./shared.ts";

/** Returns the rule that keeps a duration within bounds. The rule accepts other text, which the field's pattern rejects. */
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
  "Continuously archives every change, so that the cluster can be restored to any moment. If omitted, the cluster has no archive.",
  {
    ...ARCHIVE_PLACE,
    interval: duration(
      "How often changes are written to the archive. If the cluster is lost, newer changes are lost too.",
      {
        value: "5s",
        rules: between("1s", "5m"),
      },
    ),
    baseEvery: duration("Time between two full snapshots. A longer time makes a restore slower.", {
      value: "6h",
      rules: between("1m", "168h"),
    }),
    window: duration("How far back the cluster can be restored. Older files are deleted.", {
      value: "168h",
      rules: between("10m", "8760h"),
    }),
    prove: choice(
      "How often a Job verifies the archive, by restoring it and comparing the result with the cluster.",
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
  "The period that can be restored from the archive. Updated at most once a minute. Run kubectl quorate archive for current values.",
  {
    restorableFrom: time("The earliest moment that can be restored."),
    restorableTo: time("The latest moment that can be restored."),
    revision: int64("The revision at restorableTo.", { minimum: 0 }),
    lagSeconds: int64(
      "The number of seconds from restorableTo to the last update of this status.",
      { minimum: 0 },
    ),
    gaps: list(
      "Periods between restorableFrom and restorableTo that cannot be restored.",
      object("ArchiveGap", "A period that cannot be restored.", {
        from: time("The start of the period.", { required: true }),
        to: time("The end of the period.", { required: true }),
      }),
      { maxItems: 16 },
    ),
    provedAt: time("When the archive was last verified against the cluster."),
    message: string("A description of the archive's current problem, if it has one.", {
      maxLength: 32768,
    }),
  },
);
