/**
 * Freezes the predecessor, which is the cluster that this one has taken over from, if it takes writes.
 *
 * Freezing any other cluster would be an outage, and the cluster ID does not rule that out. Quorate gives a restored or seeded
 * cluster a new ID. But a cluster that starts empty with the same flags gets the same ID again, and so does a restored etcd. The
 * other cluster must therefore also have the predecessor's history.
 */
import { BUMP_REVISION } from "../../../src/api/bump-revision.ts";
import { FollowSource, FollowState } from "../../../src/api/gen/command.ts";
import type { KeyValue } from "../../../src/api/gen/mvcc.ts";
import { equalBytes } from "../../../src/base/bytes.ts";
import { type Client, CompactedError } from "../../../src/client/client.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import { connectToOtherCluster } from "./connection.ts";
import { freezeSource, thawSource } from "./freeze.ts";
import { sampleInherited, sampleWritten } from "./key-samples.ts";
import { freezeIdOf, isSuccessor, roleOf } from "./role.ts";
import { readStanding, type Standing } from "./successor.ts";

/** If etcd's revision has grown by more than this, a restore has raised it. */
const WRITES_MAX = BUMP_REVISION / 2;

/**
 * Freezes the cluster at --follow-endpoints and returns true. Returns false if that cluster is not the predecessor. Rejects if it
 * does not answer, or rejects a request.
 */
export async function freezePredecessor(replica: Replica, signal: AbortSignal): Promise<boolean> {
  await using client = await connectToOtherCluster(replica.config.follow, signal);
  if (!wasReplaced(replica, await readStanding(client, signal))) return false;
  if (!(await hasPredecessorHistory(replica, client, signal))) return false;
  const { identity, machine } = replica;
  const id = freezeIdOf(roleOf(identity.clusterId, machine.following.record, false));
  await freezeSource(client, id, signal);
  // The alarm is unconditional, and the other cluster may have changed its role while the request was under way.
  if (wasReplaced(replica, await readStanding(client, signal))) return true;
  await thawSource(client, id, signal);
  return false;
}

/** Whether this cluster is the successor of `other`. That is the rule by which `other` freezes itself, so the two agree. */
function wasReplaced({ identity, machine }: Replica, other: Standing): boolean {
  const own = roleOf(identity.clusterId, machine.following.record, false);
  return other.follow.state === FollowState.off && isSuccessor(own, other.clusterId, other.follow);
}

/** Whether the other cluster has what this one had at the takeover, and nothing that this one has written since. */
async function hasPredecessorHistory(
  replica: Replica,
  client: Client,
  signal: AbortSignal,
): Promise<boolean> {
  const { endedRevision } = replica.machine.following.record;
  const { revision } = await client.kv.range("\0", { countOnly: true, signal });
  if (!(await hasInheritedKeys(replica, client, revision, signal))) return false;
  for (const own of await sampleWritten(replica.machine.store, endedRevision, revision)) {
    const { row } = await readThere(client, own.key, own.modRevision, signal);
    if (row !== null && isSameVersion(own, row)) return false;
  }
  return true;
}

/** Whether the other cluster, which is at `revision`, has had the keys that this one has inherited. */
async function hasInheritedKeys(
  replica: Replica,
  client: Client,
  revision: number,
  signal: AbortSignal,
): Promise<boolean> {
  const { endedRevision, source } = replica.machine.following.record;
  const inherited = await sampleInherited(replica.machine.store, endedRevision);
  if (inherited.length === 0) return true;
  // All of these keys existed at this revision, and the unchanged ones had their present version.
  const sharedRevision = Math.max(
    ...inherited.map((own) =>
      own.modRevision <= endedRevision ? own.modRevision : own.createRevision,
    ),
  );
  const wasRaised = source === FollowSource.etcd && revision - sharedRevision > WRITES_MAX;
  if (revision < sharedRevision || wasRaised) return false;
  let hasMatch = false;
  for (const own of inherited) {
    const { row, isNewest } = await readThere(client, own.key, sharedRevision, signal);
    const wasDeletedSince = isNewest && (row === null || row.createRevision > sharedRevision);
    if (wasDeletedSince) continue;
    if (row?.createRevision !== own.createRevision) return false;
    const areUnchanged = Math.max(own.modRevision, row.modRevision) <= sharedRevision;
    if (areUnchanged && !isSameVersion(own, row)) return false;
    hasMatch = true;
  }
  return hasMatch;
}

/** Reads a key of the other cluster at `revision`. If that revision is compacted, reads the newest one. */
async function readThere(
  client: Client,
  key: Uint8Array,
  revision: number,
  signal: AbortSignal,
): Promise<{ readonly row: KeyValue | null; readonly isNewest: boolean }> {
  try {
    return { row: await client.kv.get(key, { revision, signal }), isNewest: false };
  } catch (error) {
    if (!(error instanceof CompactedError)) throw error;
    return { row: await client.kv.get(key, { signal }), isNewest: true };
  }
}

function isSameVersion(a: KeyValue, b: KeyValue): boolean {
  return a.modRevision === b.modRevision && equalBytes(a.value, b.value);
}
