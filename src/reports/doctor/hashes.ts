/**
 * Collects the voters' hashes, from which `quorate ctl doctor` tells whether their data is the same. A member reads its whole
 * store to compute its hash, so large stores and troubled members are skipped.
 */
import { size } from "../../base/columns.ts";
import type { Client } from "../../client/client.ts";
import { type Survey, whyCallFailed } from "../members.ts";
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

/**
 * Gets the voters' hashes at the newest revision that all of them have. `hashes` is null unless at least two can be compared.
 * `uncompared` tells the user why the data of some or all voters was not compared.
 */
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
  const largestBytes = Math.max(...voters.map(({ status }) => status?.usedBytes ?? 0));
  if (depth === "usual" && largestBytes > HASHED_BYTES_MAX)
    return {
      hashes: null,
      uncompared: `reading ${size(largestBytes)} on each member needs --full`,
    };

  // For each voter, the reason why it is not compared, or null.
  const whyLeftOut = new Map(voters.map((member) => [member.name, whyNotAsked(member)]));
  const askable = reached.filter(({ label }) => whyLeftOut.get(label) === null);
  // A single hash could not be compared with anything.
  const asked = askable.length < 2 ? [] : askable;
  const revision = Math.min(...asked.map(({ status }) => status.header?.revision ?? 0));
  const answers = await Promise.all(
    asked.map(async ({ label: name, endpoint }) => {
      const options = { endpoint, revision, signal, timeoutMs: TIMEOUT_MS[depth] };
      try {
        return [{ name, ...(await client.maintenance.hashKv(options)) }];
      } catch (thrown) {
        whyLeftOut.set(name, `returned no hash: ${whyCallFailed(thrown)}`);
        return [];
      }
    }),
  );
  // Hashes can be compared only at the same compact revision, so only the largest group of such members is compared.
  const groups = Map.groupBy(answers.flat(), ({ compactRevision }) => compactRevision);
  const [largestGroup = [], ...otherGroups] = [...groups.values()].toSorted(
    (a, b) => b.length - a.length,
  );
  for (const { name } of otherGroups.flat())
    whyLeftOut.set(name, "compacted during the comparison");
  const reasons = describeLeftOut(whyLeftOut);
  const compared = largestGroup.map(({ name, hash, witness }) => ({
    name,
    hash,
    isWitness: witness,
  }));
  return {
    hashes: compared.length < 2 ? null : { revision, members: compared },
    uncompared: reasons.length === 0 ? null : reasons.join("; "),
  };
}

/** Returns one phrase for each reason, with the members to which it applies, such as "m1 and m2 had no leader". */
function describeLeftOut(whyLeftOut: ReadonlyMap<string, string | null>): string[] {
  const byReason = Map.groupBy(whyLeftOut, ([, why]) => why);
  return [...byReason].flatMap(([why, entries]) =>
    why === null ? [] : `${list(entries.map(([name]) => name))} ${why}`,
  );
}

/** Returns why a member is not asked for its hash, as words that follow its name; null if it can be asked. */
function whyNotAsked({ status, vitals }: MemberEvidence): string | null {
  if (status === null) return "did not answer";
  if (status.sidelined !== undefined) return "served no data";
  if (!status.hasLeader) return "had no leader";
  return vitals?.impairment || vitals?.stuck ? "would have been slowed down further" : null;
}
