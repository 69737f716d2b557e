/** Compares this cluster's history with that of the source, by HashKV. */
import { encodeCompactionRequest } from "../../src/api/gen/kv.ts";
import type { Client } from "../../src/client/client.ts";
import { CommandField } from "../../src/state-machine/command.ts";
import { proposeInternal } from "../consensus/propose.ts";
import type { Replica } from "../consensus/replica.ts";

/** Without a limit, a member of the source that hangs would end all comparisons. */
const HASH_MS_MAX = 600_000;

/** `unfit`: the two cannot be compared now. */
export type Comparison =
  | { readonly kind: "equal"; readonly revision: number }
  | { readonly kind: "different"; readonly reason: string }
  | { readonly kind: "unfit"; readonly reason: string };

/** For two clusters that have applied the same entries. */
export function differentRevisions(
  here: number,
  there: number,
): Extract<Comparison, { kind: "different" }> {
  return {
    kind: "different",
    reason: `the same entries have led to revision ${here} here, and to ${there} there`,
  };
}

export async function compareHashes(
  context: Replica,
  client: Client,
  signal: AbortSignal,
): Promise<Comparison> {
  const { revision } = context.machine.store;
  // Asked for the revision of a compaction, a member that has run it answers with the hash from before. 0 is the newest revision.
  const asked = revision === context.machine.store.compactRevision ? 0 : revision;
  const options = { revision: asked, signal, timeoutMs: HASH_MS_MAX };
  const theirs = await client.maintenance.hashKv(options);
  // Hashes depend on what was compacted.
  if (theirs.compactRevision > context.machine.store.compactRevision)
    await compactLike(context, theirs.compactRevision);
  const { store } = context.machine;
  if (store.compactRevision !== theirs.compactRevision) {
    const [here, there] = [store.compactRevision, theirs.compactRevision];
    return { kind: "unfit", reason: `compacted at ${here} here, and at ${there} there` };
  }
  const outcome = await store.hash(asked, signal);
  if (outcome.kind !== "hash")
    return { kind: "unfit", reason: `revision ${revision} was compacted during the comparison` };
  if (asked === 0 && [outcome.hash, theirs.header].some((each) => each?.revision !== revision))
    return { kind: "unfit", reason: `revision ${revision} is not the newest in both clusters` };
  if (outcome.hash.hash === theirs.hash) return { kind: "equal", revision };
  const [here, there] = [outcome.hash.hash, theirs.hash];
  return {
    kind: "different",
    reason: `HashKV at revision ${revision}, compacted at ${theirs.compactRevision}, is ${here} here and ${there} there`,
  };
}

/** An etcd's events do not tell its compactions. Those of a Quorate are in its log, and arrive with it. */
async function compactLike(context: Replica, revision: number): Promise<void> {
  if (!context.machine.following.followsEtcd) return;
  const body = Buffer.from(encodeCompactionRequest({ revision, physical: false }));
  await proposeInternal(context, CommandField.compaction, body);
}
