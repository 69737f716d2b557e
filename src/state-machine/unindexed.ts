/**
 * The state in a store without the index of its keys, for a command that only prepares the store for a new member. Opening it
 * makes the checks of a start, but spares the index, which would take most of the time and memory. It cannot apply entries.
 */
import type { Backend } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import { BackendBuffer } from "../backend/buffer.ts";
import { EMPTY } from "../base/bytes.ts";
import { decodeLease } from "../lease/lease-record.ts";
import { readProgress, writeScheduled } from "../mvcc/compaction.ts";
import { checkRecords } from "../mvcc/rebuild.ts";
import { FIRST_REVISION, type Revision, toRevisionKey } from "../mvcc/revision.ts";
import { Alarms } from "./alarms.ts";
import { Following } from "./following.ts";
import { Members } from "./members.ts";
import { loadAuth, loadCluster } from "./small-buckets.ts";
import { Versions } from "./versions.ts";

export class UnindexedState {
  readonly buffer: BackendBuffer;
  readonly members: Members;
  readonly alarms: Alarms;
  readonly versions: Versions;
  readonly following: Following;
  #revision: number;

  /** Rejects with "corruption" if the store is damaged. Closing `buffer` closes `backend`. */
  static async open(backend: Backend): Promise<UnindexedState> {
    const buffer = BackendBuffer.open(backend);
    const { scheduled, finished } = readProgress(buffer);
    const newest = await checkRecords(backend, buffer.totals(Bucket.keys));
    for (const [key, payload] of await buffer.load(Bucket.lease)) decodeLease(key, payload);
    await loadAuth(buffer);
    const state = new UnindexedState(buffer, Math.max(FIRST_REVISION, newest, scheduled, finished));
    await loadCluster(state);
    return state;
  }

  private constructor(buffer: BackendBuffer, revision: number) {
    this.buffer = buffer;
    this.members = new Members(buffer);
    this.alarms = new Alarms(buffer);
    this.versions = new Versions(buffer);
    this.following = new Following(buffer);
    this.#revision = revision;
  }

  get revision(): number {
    return this.#revision;
  }

  /** Stores what `Store.raise` does for this higher revision. The next start runs the compaction. */
  raiseTo(revision: number): void {
    this.buffer.put(Bucket.keys, toRevisionKey(revision as Revision, 0, false), EMPTY);
    writeScheduled(this.buffer, revision);
    this.#revision = revision;
  }
}
