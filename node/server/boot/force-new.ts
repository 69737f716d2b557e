/**
 * Forces a new cluster with one member from the data on its disk, for a cluster that has lost its quorum for good. The new
 * cluster has another id, so that members of the old one can never reach it. This happens while the member starts, if the flag
 * --force-new-cluster or the operator's boot ticket asks for it.
 *
 * 1. Copy the member's directory.
 *
 * 2. Fill a new store beside the one in use, with the same data and every entry of the log. Entries after the commit index are
 * included, since they may have been committed and acknowledged. Then apply one more entry, which is in no log. That entry makes
 * this member the only voter, and marks all other members as removed. The revision also jumps far ahead, as in the promotion of a
 * standby, because clients may have seen higher revisions at other members.
 *
 * 3. Write the file `FORCE` with the request, which names the new store and identity. Until then nothing has changed, and an
 * interrupted attempt starts from the beginning. From then on each start completes step 4.
 *
 * 4. Switch to the new store, create a log that continues after it, replace the identity, and delete `FORCE`. Each part can be
 * repeated.
 */
import { existsSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { AssertionError } from "../../../src/base/assert.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { CANNOT_FORCE } from "../../../src/api/boot.ts";
import { bumpAt } from "../../../src/api/bump-revision.ts";
import { type StoredMember, storedMember } from "../../../src/api/gen/command.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
import { type HardState, type Index, NO_MEMBER, type Term } from "../../../src/raft/types.ts";
import type { Wal } from "../../../src/wal/wal.ts";
import { replayWholeLog } from "../../replica/storage/replay-log.ts";
import type { Config } from "../../base/config/config.ts";
import type { DataDir, Identity } from "../../replica/storage/data-dir.ts";
import { refuseOutvotedStore } from "../../replica/storage/discard-store.ts";
import { isDiskFull } from "../../replica/storage/disk-error.ts";
import { forcedClusterId } from "../../replica/storage/member-ids.ts";
import { readSeen } from "../../replica/disk-identity/runs.ts";
import { copyAside, copyStore } from "./copy-aside.ts";
import { type ForceRequest, readForceRequest, writeForceRequest } from "./force-request.ts";

export interface ForceOptions {
  /**
   * The nonce (the unique ID) of the boot ticket that asks for the new cluster. Null if the flag --force-new-cluster asks for it.
   */
  readonly nonce: string | null;
  /** The incarnation of the new cluster. Null means one more than the current incarnation. */
  readonly fenceIncarnation: number | null;
}

export interface ForceParts {
  readonly config: Pick<Config, "name" | "advertisePeerUrls" | "advertiseClientUrls">;
  readonly dataDir: DataDir;
  readonly logger: Logger;
  /** Opens the log of this member. */
  readonly openLog: (
    identity: Identity,
  ) => Promise<{ readonly wal: Wal; readonly recovery: { readonly hardState: HardState } }>;
  /** Opens a store with this member's data. */
  readonly openState: (path: string, identity: Identity) => Promise<StateMachine>;
  /** Called before each step with its description, which the member shows as its status. */
  readonly onStage: (stage: string) => void;
}

/** No new cluster can be made from the data on this disk. Nothing was changed. */
export class ForceNewError extends QuorateError {}

/**
 * Forces a new cluster if `options` asks for it, or completes an attempt that was interrupted. Rejects with `ForceNewError` if it
 * fails before anything has changed.
 */
export async function forceNew(parts: ForceParts, options: ForceOptions | null): Promise<void> {
  let request = readForceRequest(parts.dataDir);
  if (request === null && options !== null && !shouldIgnoreFlag(parts, options)) {
    try {
      request = await prepare(parts, options);
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      const { message } = QuorateError.from(error);
      throw new ForceNewError("storage", `${CANNOT_FORCE}: ${message}`, error);
    }
  }
  if (request !== null) await finish(parts, request);
}

/**
 * Records in the file `FORCED` whether this start has the flag --force-new-cluster. The flag takes effect only if the previous
 * start did not have it. Users often leave the flag in place, or copy it to a new member, and it must not take the member out of
 * a healthy cluster at the next restart.
 */
export function recordForceFlag(dataDir: DataDir, options: ForceOptions | null): void {
  // Options without a nonce come from the flag.
  const hasFlag = options?.nonce === null;
  const hadFlag = dataDir.readText("FORCED") !== null;
  if (hasFlag === hadFlag) return;
  try {
    dataDir.writeText("FORCED", hasFlag ? "" : null); // null deletes the file
  } catch (error) {
    if (!isDiskFull(error)) throw error; // the member must start, and the next start tries again
  }
}

/**
 * Returns whether --force-new-cluster must be ignored, and warns if so. That is the case if the member is already the only one
 * and is not suspended, or if the flag is left over from an earlier start. A boot ticket is never ignored here.
 */
function shouldIgnoreFlag({ dataDir, logger }: ForceParts, options: ForceOptions): boolean {
  if (options.nonce !== null) return false;
  const identity = dataDir.readIdentity();
  // A member without peers needs no new cluster, unless it is suspended because it has forgotten data: it then cannot elect
  // itself. A suspension is stored as a sighting of the member itself.
  const isSuspended = readSeen(dataDir, identity).sightings.has(identity.memberId);
  // `PEERS` lists the peer URLs of the other members.
  const isAlone = dataDir.readText("PEERS")?.trim() === "";
  if (isAlone && !isSuspended) {
    logger.warn({}, "this member is already the only one: remove --force-new-cluster");
    return true;
  }
  const hadFlag =
    dataDir.readText("FORCED") !== null || wasForcedByEarlierRelease(dataDir, identity);
  if (!hadFlag) return false;
  logger.warn(
    {},
    "--force-new-cluster is ignored, because it was used before: remove it. To force another cluster, start once without it",
  );
  return true;
}

/**
 * Returns whether an earlier release has forced this cluster. Such a release wrote no `FORCED` file. But it named its copy of the
 * data after the old cluster id, and derived the present cluster id from the old one.
 */
function wasForcedByEarlierRelease(dataDir: DataDir, { clusterId }: Identity): boolean {
  // Those releases wrote no `RUNS` file either. If it exists, a newer release has started here since, and `FORCED` is reliable.
  if (dataDir.readText("RUNS") !== null) return false;
  return readdirSync(dataDir.root).some((name) => {
    const oldId = /^member\.before-([0-9a-f]{1,16})$/.exec(name)?.[1];
    return oldId !== undefined && forcedClusterId(BigInt(`0x${oldId}`), oldId) === clusterId;
  });
}

/** Carries out steps 1 to 3, and returns the request that it has written to `FORCE`. */
async function prepare(parts: ForceParts, options: ForceOptions): Promise<ForceRequest> {
  const { dataDir, logger, onStage } = parts;
  const oldIdentity = dataDir.readIdentity();
  if (dataDir.readText("REPAIR") !== null) {
    throw new QuorateError(
      "storage",
      "its data is damaged and was about to be rebuilt from its peers: use another member for the new cluster, or restore a snapshot",
    );
  }
  refuseOutvotedStore(dataDir.storePath());
  if (!dataDir.hasLog) throw new QuorateError("storage", `${dataDir.wal} holds no log`);
  const copyLabel = options.nonce ?? oldIdentity.clusterId.toString(16);
  onStage("copying the data directory");
  const copy = await copyAside(dataDir, copyLabel);
  logger.warn({ copy }, "forcing a new cluster from this member; its data was copied first");
  onStage("applying all log entries");
  const path = dataDir.createIncomingStore();
  await copyStore(dataDir.storePath(), path);
  const identity: Identity = {
    ...oldIdentity,
    // If two members of one cluster are both forced, their histories differ, so they must get different cluster ids.
    clusterId: forcedClusterId(
      oldIdentity.clusterId,
      options.nonce ?? oldIdentity.memberId.toString(16),
    ),
    // Setting this bit rules out the seed of a cluster that began empty.
    idSeed: oldIdentity.idSeed | 2n,
    fenceIncarnation: options.fenceIncarnation ?? oldIdentity.fenceIncarnation + 1,
    usedNonce: options.nonce ?? oldIdentity.usedNonce,
  };
  const { index, term } = await fillNewStore(parts, oldIdentity, path);
  const request = { identity, store: basename(path), index, term };
  onStage("recording the new identity");
  writeForceRequest(dataDir, request);
  return request;
}

/**
 * Step 2: applies the whole log to the store in `path`, and then the entry that removes the other members. Returns the index and
 * the term of that entry.
 */
async function fillNewStore(
  { config, logger, openLog, openState }: ForceParts,
  identity: Identity,
  path: string,
): Promise<{ readonly index: Index; readonly term: Term }> {
  const { memberId } = identity;
  const { wal, recovery } = await openLog(identity);
  try {
    const machine = await openState(path, identity);
    try {
      if (machine.members.list().length === 0) {
        throw new QuorateError("storage", "it has joined the cluster, but never received its data");
      }
      // The member's own record is read now, because the remaining entries may remove the member.
      const selfBeforeReplay = machine.members.get(memberId);
      const appliedBeforeReplay = machine.appliedIndex;
      const hasOtherVoters = (): boolean =>
        machine.membership().voters.some((id) => id !== memberId);
      const hadOtherVoters = hasOtherVoters();
      await replayWholeLog(machine, wal, null);

      // Only other voters can have used revisions that this member does not have, whether they voted before the replay or after.
      const mayLackRevisions = hadOtherVoters || hasOtherVoters();
      // A standby keeps its revision. It uses the revisions of the cluster that it follows, and fetches missing ones again.
      if (mayLackRevisions && !machine.following.isActive)
        machine.store.raise(bumpAt(machine.store.revision, Date.now()));

      // The entry that is in no log. It follows the last one, in a new term.
      const index = (machine.appliedIndex + 1) as Index;
      const term = (Math.max(recovery.hardState.term, machine.appliedTerm) + 1) as Term;
      const soleMember =
        machine.members.get(memberId) ?? selfBeforeReplay ?? memberFromFlags(config, memberId);
      machine.keepOnly([soleMember], index, term);
      await machine.buffer.drain();
      await machine.buffer.flush();
      const { commit } = recovery.hardState;
      logger.warn(
        {
          from: appliedBeforeReplay,
          commit,
          last: index - 1,
          term,
          revision: machine.store.revision,
        },
        "applied all log entries, committed or not",
      );
      return { index, term };
    } finally {
      await machine.close();
    }
  } finally {
    await wal.close();
  }
}

/** Builds the member's own record from its flags, for a store that has none. */
function memberFromFlags(config: ForceParts["config"], id: Identity["memberId"]): StoredMember {
  const { name, advertisePeerUrls: peerUrls, advertiseClientUrls: clientUrls } = config;
  return storedMember({ id, name, peerUrls: [...peerUrls], clientUrls: [...clientUrls] });
}

/** Carries out step 4: switches to the new store, log, and identity. */
async function finish(parts: ForceParts, request: ForceRequest): Promise<void> {
  const { dataDir, logger, onStage } = parts;
  const { identity, index, term } = request;
  // The identity is written last. If it is already the new one, an earlier attempt has done everything but delete `FORCE`.
  if (dataDir.readIdentity().clusterId !== identity.clusterId) {
    onStage("switching to the new store");
    const path = join(dataDir.member, request.store);
    if (!existsSync(path)) {
      throw new QuorateError(
        "storage",
        `${path} is missing: restore the copy beside ${dataDir.member}`,
      );
    }
    dataDir.useStore(path);
    onStage("creating a new log");
    dataDir.dropLog();
    const { wal } = await parts.openLog(identity);
    const hardState: HardState = { term, vote: NO_MEMBER, commit: index };
    await new Promise<void>((resolve) => wal.reset(index, term, hardState, resolve));
    await wal.close();
    dataDir.writeText("PEERS", "");
    onStage("writing the new identity");
    dataDir.writeIdentity(identity);
  }
  onStage("deleting the request");
  dataDir.writeText("FORCE", null);
  const [clusterId, memberId] = [identity.clusterId.toString(16), identity.memberId.toString(16)];
  logger.warn({ clusterId, memberId, index, term }, "this member is the only one of a new cluster");
}
