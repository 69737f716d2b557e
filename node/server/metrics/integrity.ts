/** Metrics `quorate_integrity_…` of the checks for damaged and divergent data. */
import type { Registry } from "prom-client";
import { prefixed } from "../../../src/process/metrics.ts";
import type { DiskIdentity } from "../../replica/disk-identity/disk-identity.ts";
import type { Integrity } from "../../replica/integrity/integrity.ts";

export function exposeIntegrity(
  registry: Registry,
  integrity: Integrity,
  diskIdentity: DiskIdentity,
): void {
  const { scrub, checks: comparisons } = integrity;
  const { gauge, counter } = prefixed(registry, "quorate_integrity_");
  gauge("scrub_running", "1 while a scrub reads and checks all data.", () =>
    Number(scrub.isRunning),
  );
  gauge(
    "scrub_last_seconds",
    "Duration of the last complete scrub; 0 before the first.",
    () => scrub.lastSeconds,
  );
  gauge(
    "damaged",
    "1 if the last scrub found damage, and the member still serves because it cannot be rebuilt now.",
    () => Number(scrub.hasDamage),
  );
  counter("scrubs_total", "Complete scrubs that found no damage.", () => scrub.completed);
  counter("scrub_bytes_total", "Bytes of log and store that scrubs have read.", () => scrub.bytes);
  counter(
    "votes_repaired_total",
    "Damaged copies of this member's vote that were rewritten.",
    () => scrub.repairedVotes,
  );
  counter(
    "votes_mended_total",
    "Former name of quorate_integrity_votes_repaired_total.",
    () => scrub.repairedVotes,
  );
  counter(
    "comparisons_total",
    "Comparisons of this member's data with other members.",
    () => comparisons.completed,
  );
  counter(
    "differences_total",
    "Comparisons in which members had different data. Alert on any.",
    () => integrity.differences,
  );
  gauge(
    "suspended",
    "1 while this member's vote is suspended, because its disk is empty or an older copy.",
    () => Number(diskIdentity.isSuspended),
  );
  gauge(
    "kept_out",
    "1 while this member is kept out, because it has another history than the majority.",
    () => Number(diskIdentity.isKeptOut),
  );
  gauge(
    "rebuilt",
    "1 if this process rebuilt the member from its peers at the start, because its data were damaged.",
    () => Number(integrity.rebuilt),
  );
}
