/**
 * Compares the members' data by their hashes. Each member reads its whole store for that, so large stores and troubled members
 * are skipped.
 */
import { size } from "../../base/columns.ts";
import type { Client } from "../../client/client.ts";
import { type Survey, whyUntold } from "../members.ts";
import type { Evidence, MemberEvidence } from "./evidence.ts";
import { list } from "./words.ts";

const HASHED_BYTES_MAX = 1024 ** 3;
const TIMEOUT_MS = { usual: 30_000, full: 600_000 };

export interface DepthOptions {
  readonly signal?: AbortSignal | undefined;
  /**
   * Which checks may read a whole store. "quick", the default, allows none. "usual" compares the hashes of stores that are not
   * large. "full" compares the hashes of any stores, and also counts the keys of an etcd that is nearly full.
   */
  readonly depth?: "quick" | "usual" | "full" | undefined;
}

/** Compares the voters' hashes at the newest revision that all of them have, and says why any voter was left out. */
export async function compareHashes(
  client: Client,
  { reached }: Survey,
  members: readonly MemberEvidence[],
  { depth = "quick", signal }: DepthOptions,
): Promise<Pick<Evidence, "hashes" | "uncompared">> {
  const voters = members.filter(({ isLearner }) => !isLearner);
  if (voters.length < 2) return { hashes: null, uncompared: null };
  if (depth === "quick")
    return { hashes: null, uncompared: "only `quorate ctl doctor` without --quick compares it" };
  const largest = Math.max(...voters.map(({ status }) => status?.usedBytes ?? 0));
  if (depth === "usual" && largest > HASHED_BYTES_MAX)
    return { hashes: null, uncompared: `reading ${size(largest)} on each member needs --full` };

  // For each voter, the reason why it is not compared, or null.
  const whyLeftOut = new Map(voters.map((member) => [member.name, obstacleOf(member)]));
  const fit = reached.filter(({ label }) => whyLeftOut.get(label) === null);
  const asked = fit.length < 2 ? [] : fit;
  const revision = Math.min(...asked.map(({ status }) => status.header?.revision ?? 0));
  const answers = await Promise.all(
    asked.map(async ({ label: name, endpoint }) => {
      const options = { endpoint, revision, signal, timeoutMs: TIMEOUT_MS[depth] };
      try {
        return [{ name, ...(await client.maintenance.hashKv(options)) }];
      } catch (thrown) {
        whyLeftOut.set(name, `returned no hash: ${whyUntold(thrown)}`);
        return [];
      }
    }),
  );
  // Hashes can be compared only at the same compact revision, so only the largest group of such members is compared.
  const groups = Map.groupBy(answers.flat(), ({ compactRevision }) => compactRevision);
  const [alike = [], ...others] = [...groups.values()].toSorted((a, b) => b.length - a.length);
  for (const { name } of others.flat()) whyLeftOut.set(name, "compacted during the comparison");
  const reasons = [...Map.groupBy(whyLeftOut, ([, why]) => why)].flatMap(([why, all]) =>
    why === null ? [] : `${list(all.map(([name]) => name))} ${why}`,
  );
  const compared = alike.map(({ name, hash }) => ({ name, hash }));
  return {
    hashes: compared.length < 2 ? null : { revision, members: compared },
    uncompared: reasons.length === 0 ? null : reasons.join("; "),
  };
}

/** Returns why a member is not asked for its hash, as words that follow its name; null if it can be asked. */
function obstacleOf({ status, vitals }: MemberEvidence): string | null {
  if (status === null) return "did not answer";
  if (status.sidelined !== undefined) return "served no data";
  if (!status.hasLeader) return "had no leader";
  return vitals?.impairment || vitals?.stuck ? "would have been slowed down further" : null;
}
