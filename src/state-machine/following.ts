/**
 * Stores how far this cluster has followed another cluster, its source, as a standby or read replica does. The position is
 * written together with the effects of each entry, so that a restart neither repeats nor skips an entry of the source. The
 * source's entries must have the same effect here as there, so the source's alarms and cluster version are stored too.
 *
 * The state is `off`, `following`, or `diverged`, which means that the source has sent something that does not fit the data here.
 * Following ends in one of two ways:
 * - A switch loses no writes. This cluster first freezes the source, by raising an alarm there that stops all writes. That is a
 *   CORRUPT alarm with a special ID in the field `memberId`. The record has that ID as `freezeId`, which is 0 if there is none.
 *   If the switch is given up, the record's flag `thaws` tells the leader to clear the alarm again.
 * - A promotion does not involve the source, so writes that have not arrived here are lost.
 */
import { isFreeze } from "../api/freeze-alarm.ts";
import {
  decodeStoredFollow,
  encodeStoredFollow,
  FollowAction,
  type FollowChange,
  FollowSource,
  FollowState,
  storedFollow,
  type CommandKind,
  type StoredFollow,
} from "../api/gen/command.ts";
import type { ApiError } from "../api/api-errors.ts";
import { FOLLOW_ERRORS } from "../api/follow-errors.ts";
import { AlarmAction, AlarmType } from "../api/gen/maintenance.ts";
import type { BucketReader, BucketWriter } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import { DATA_COMMANDS, errorOfAlarms } from "./alarms.ts";
import type { Alarms } from "./alarms.ts";
import { isSince37 } from "./versions.ts";

/** Where in this cluster's own history a change is applied. */
export interface ChangePoint {
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  /** `major.minor.patch`; empty if it was never set. */
  readonly clusterVersion: string;
}

/** The key in the bucket `meta`. */
export const FOLLOW_KEY: Uint8Array = Buffer.from("follow");

/** The key in `meta` for `promotionIndex`. */
const PROMOTION_KEY = Buffer.from("promotionIndex");

const NO_FREEZE = 0n;

export class Following {
  readonly #buffer: BucketReader & BucketWriter;
  #record: StoredFollow;
  #promotionIndex: number;

  constructor(buffer: BucketReader & BucketWriter) {
    this.#buffer = buffer;
    const stored = buffer.getSync(Bucket.meta, FOLLOW_KEY);
    this.#record = stored === undefined ? storedFollow() : decodeStoredFollow(stored);
    const promotion = buffer.getSync(Bucket.meta, PROMOTION_KEY);
    this.#promotionIndex = promotion === undefined ? 0 : Number(Buffer.from(promotion).toString());
  }

  /**
   * The index of the last entry with the command `promotion`, even if it was rejected; 0 if there was none. It is part of
   * the replicated state, so every release must store it.
   */
  get promotionIndex(): number {
    return this.#promotionIndex;
  }

  get record(): Readonly<StoredFollow> {
    return this.#record;
  }

  /**
   * Whether this cluster follows another, so that clients cannot write. Stays true after the data have diverged, until a
   * promotion.
   */
  get isActive(): boolean {
    return this.#record.state !== FollowState.off;
  }

  /** Whether a switch has begun that was neither completed nor given up. */
  get isSwitching(): boolean {
    return this.isActive && this.#record.freezeId !== NO_FREEZE && !this.#record.thaws;
  }

  get followsEtcd(): boolean {
    return this.isActive && this.#record.source === FollowSource.etcd;
  }

  /** The ID of the alarm by which a third cluster has frozen the source, according to the source's log; null if there is none. */
  get rivalFreezeId(): bigint | null {
    const { alarms, freezeId } = this.#record;
    const rival = alarms.find((each) => isFreeze(each) && each.memberId !== freezeId);
    return this.isActive ? (rival?.memberId ?? null) : null;
  }

  /** Whether the source's entries are applied by the rules of etcd 3.7, which depends on the source's version (versions.ts). */
  get uses37Rules(): boolean {
    return isSince37(this.#record.sourceVersion);
  }

  /**
   * Returns the error with which a command of this cluster's own log is rejected because the cluster follows another; null if it
   * is not rejected. `isFromMember` is true for commands that a member proposes itself, rather than for a client.
   */
  errorFor(kind: CommandKind["kind"], isFromMember = false): ApiError | null {
    if (!this.isActive) return null;
    // The watch events from an etcd do not show its compactions. This cluster's leader therefore asks etcd for them, and proposes
    // compactions at the same revisions.
    if (kind === "compaction" && isFromMember && this.followsEtcd) return null;
    return DATA_COMMANDS.has(kind) ? FOLLOW_ERRORS.following : null;
  }

  /** Returns the error with which the source's own alarms have rejected a command of its log; null if they have not. */
  errorOfSourceAlarms(kind: CommandKind): ApiError | null {
    const { alarms } = this.#record;
    return alarms.length === 0 ? null : errorOfAlarms(kind, alarms);
  }

  /**
   * Applies a command that changes the state of the following. Returns the error if it is rejected. `localAlarms` are this
   * cluster's alarms, not the source's.
   */
  change(change: FollowChange, point: ChangePoint, localAlarms: Alarms): ApiError | null {
    if (change.action === FollowAction.begin) return this.#begin(change, localAlarms);
    if (!this.isActive) return FOLLOW_ERRORS.notFollowing;
    switch (change.action) {
      case FollowAction.end:
        return this.#end(change.freezeId, point, localAlarms);
      case FollowAction.identify:
        // Records the source's cluster ID, unless it is known already.
        if (this.#record.clusterId === 0n)
          this.#store({ ...this.#record, clusterId: change.begin?.clusterId ?? 0n });
        return null;
      case FollowAction.freeze:
        if (this.isSwitching) return FOLLOW_ERRORS.switching;
        this.#store({ ...this.#record, freezeId: change.freezeId, thaws: false });
        return null;
      case FollowAction.thaw:
        if (this.#record.freezeId !== change.freezeId) return FOLLOW_ERRORS.switchEnded;
        this.#store({ ...this.#record, thaws: true });
        return null;
      default:
        // The action is `diverge`, or one that this release does not know.
        this.diverge(change.reason);
        return null;
    }
  }

  /** Applies the command `promotion`, and returns the error if it is rejected. The caller then raises the store's revision. */
  promote(point: ChangePoint, localAlarms: Alarms): ApiError | null {
    this.#promotionIndex = point.index;
    this.#buffer.put(Bucket.meta, PROMOTION_KEY, Buffer.from(String(point.index)));
    return this.isActive ? this.#end(NO_FREEZE, point, localAlarms) : FOLLOW_ERRORS.notFollowing;
  }

  /** Makes this a cluster that has never followed another. Only a restore does this, and no log entry. */
  forget(): void {
    this.#record = storedFollow();
    this.#promotionIndex = 0;
    for (const key of [FOLLOW_KEY, PROMOTION_KEY]) this.#buffer.delete(Bucket.meta, key);
  }

  /** Marks the data as diverged, so that nothing of the source is applied any more. */
  diverge(reason: string): void {
    if (this.#record.state === FollowState.following)
      this.#store({ ...this.#record, state: FollowState.diverged, reason });
  }

  /** Stores the position after an entry of the source's log was applied. */
  advance(index: number, term: number): void {
    this.#store({ ...this.#record, index, term });
  }

  /**
   * If an entry of the source changes the source's alarms or version, records that change and returns true. Returns false for
   * other entries. The change is made only in memory, and the `advance` for the same entry stores it.
   */
  recordAlarmOrVersion(kind: CommandKind): boolean {
    if (kind.kind === "clusterVersion") {
      this.#record = { ...this.#record, sourceVersion: kind.value.version };
      return true;
    }
    if (kind.kind !== "alarm") return false;
    const { action, alarm, memberId } = kind.value;
    const others = this.#record.alarms.filter(
      (each) => each.alarm !== alarm || each.memberId !== memberId,
    );
    if (action === AlarmAction.activate && alarm !== AlarmType.none)
      this.#record = { ...this.#record, alarms: [...others, { alarm, memberId }] };
    if (action === AlarmAction.deactivate) this.#record = { ...this.#record, alarms: others };
    return true;
  }

  /**
   * Begins to follow. After a switch, the former source may follow the cluster that took over. `freezeId` then names the alarm
   * that has frozen this cluster. That alarm is cleared, because a cluster that follows rejects the writes of clients anyway.
   */
  #begin({ begin, freezeId }: FollowChange, localAlarms: Alarms): ApiError | null {
    if (this.isActive) return FOLLOW_ERRORS.alreadyFollowing;
    if (freezeId !== NO_FREEZE) {
      // A freeze is a CORRUPT alarm that has `freezeId` in place of a member's ID.
      if (!localAlarms.isCorrupt(freezeId)) return FOLLOW_ERRORS.notFrozen;
      localAlarms.apply({
        action: AlarmAction.deactivate,
        memberId: freezeId,
        alarm: AlarmType.corrupt,
      });
    }
    this.#store({ ...storedFollow(begin), state: FollowState.following });
    return null;
  }

  /**
   * Ends the following, by the switch with this `freezeId`, or by a promotion if that is `NO_FREEZE`. A switch that was given up
   * can no longer end the following, because the source takes writes again. So if the log has both an `end` and a `thaw` for the
   * same switch, the earlier entry wins.
   *
   * The record then holds this cluster's own position, alarms, and version. The former source needs those to follow this cluster.
   */
  #end(freezeId: bigint, point: ChangePoint, localAlarms: Alarms): ApiError | null {
    const isCurrentSwitch = this.isSwitching && this.#record.freezeId === freezeId;
    if (freezeId !== NO_FREEZE && !isCurrentSwitch) return FOLLOW_ERRORS.switchEnded;
    this.#store({
      ...this.#record,
      state: FollowState.off,
      alarms: [...localAlarms.list()],
      sourceVersion: point.clusterVersion,
      endedIndex: point.index,
      endedTerm: point.term,
      endedRevision: point.revision,
      freezeId,
      thaws: false,
    });
    return null;
  }

  #store(record: StoredFollow): void {
    this.#record = record;
    this.#buffer.put(Bucket.meta, FOLLOW_KEY, encodeStoredFollow(record));
  }
}
