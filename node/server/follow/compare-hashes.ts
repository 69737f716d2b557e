/** Uses HashKV to compare this cluster's history with that of the source, the cluster that it follows. */
import { encodeCompactionRequest } from "../../../src/api/gen/kv.ts";
import { NEWEST_REVISION, revisionToHash } from "../../../src/base/hash-revision.ts";
import type { Client } from "../../../src/client/client.ts";
import { CommandField } from "../../../src/state-machine/command.ts";
import { proposeInternal } from "../../replica/consensus/propose.ts";
import type { Replica } from "../../replica/consensus/replica.ts";

/** The timeout of the source's HashKV. Without it, a hanging member of the source would block all further comparisons. */
const HASH_MS_MAX = 600_000;

/** The result of a comparison. `unfit` means that the two clusters cannot be compared now. */
export type Comparison =
  | { readonly kind: "equal"; readonly revision: number }
  | { readonly kind: "different"; readonly reason: string }
  | { readonly kind: "unfit"; readonly reason: string };

/** Returns the result for two clusters that have applied the same entries, but have reached different revisions. */
export function differentRevisions(
  here: number,
  there: number,
): Extract<Comparison, { kind: "different" }> {
  return {
    kind: "different",
    reason: `the same entries have led to revision ${here} here, and to ${there} there`,
  };
}

/** Compares the hashes of both clusters at this cluster's current revision. `client` is connected to the source. */
export async function compareHashes(
  replica: Replica,
  client: Client,
  signal: AbortSignal,
): Promise<Comparison> {
  const { revision } = replica.machine.store;
  const isIdleSinceCompaction = revision === replica.machine.store.compactRevision;
  const askedRevision = revisionToHash(revision, isIdleSinceCompaction);
  const options = { revision: askedRevision, signal, timeoutMs: HASH_MS_MAX };
  const theirs = await client.maintenance.hashKv(options);
  // Hashes can be compared only if both clusters are compacted at the same revision.
  if (theirs.compactRevision > replica.machine.store.compactRevision)
    await maybeRepeatCompaction(replica, theirs.compactRevision);
  const { store } = replica.machine;
  if (store.compactRevision !== theirs.compactRevision) {
    const [here, there] = [store.compactRevision, theirs.compactRevision];
    return { kind: "unfit", reason: `compacted at ${here} here, and at ${there} there` };
  }
  const outcome = await store.hash(askedRevision, signal);
  if (outcome.kind !== "hash")
    return { kind: "unfit", reason: `revision ${revision} was compacted during the comparison` };
  // The newest revision may differ between the clusters, because writes go on meanwhile.
  const areBothAtRevision = [outcome.hash, theirs.header].every(
    (each) => each?.revision === revision,
  );
  if (askedRevision === NEWEST_REVISION && !areBothAtRevision)
    return { kind: "unfit", reason: `revision ${revision} is not the newest in both clusters` };
  if (outcome.hash.hash === theirs.hash) return { kind: "equal", revision };
  const [here, there] = [outcome.hash.hash, theirs.hash];
  return {
    kind: "different",
    reason: `HashKV at revision ${revision}, compacted at ${theirs.compactRevision}, is ${here} here and ${there} there`,
  };
}

/**
 * Repeats a compaction of a followed etcd, whose events do not report compactions. A followed Quorate cluster needs no such step,
 * because its compactions arrive with its log.
 */
async function maybeRepeatCompaction(replica: Replica, revision: number): Promise<void> {
  if (!replica.machine.following.followsEtcd) return;
  const body = Buffer.from(encodeCompactionRequest({ revision, physical: false }));
  await proposeInternal(replica, CommandField.compaction, body);
}
