/**
 * The member list, as part of the replicated state. Changes are validated when their log entries are applied, so that all members
 * come to the same result. The ids of removed members are stored too, because they must never be used again.
 */
import { Bucket } from "../backend/buckets.ts";
import type { BucketWriter } from "../backend/backend.ts";
import { API_ERRORS, type ApiError } from "../api/api-errors.ts";
import {
  decodeStoredMember,
  encodeStoredMember,
  MembershipChangeKind,
  storedMember,
} from "../api/gen/command.ts";
import type { MembershipChange, StoredMember } from "../api/gen/command.ts";

export type Member = Readonly<StoredMember>;

/** The ids of the members, by their role in Raft. */
export interface Roles {
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
}

export class Members {
  readonly #writer: BucketWriter;
  readonly #byId = new Map<bigint, Member>();
  /** The names of the removed members, by id. */
  readonly #removed = new Map<bigint, string>();
  /** The cached results of `list` and `roles`, which a member needs at each heartbeat. They are null after a change. */
  #list: readonly Member[] | null = null;
  #roles: Roles | null = null;

  constructor(writer: BucketWriter) {
    this.#writer = writer;
  }

  /** Loads a stored record. */
  load(payload: Uint8Array): void {
    this.#updateInMemory(decodeStoredMember(payload));
  }

  /** Returns the current members, sorted by id. */
  list(): readonly Member[] {
    return (this.#list ??= [...this.#byId.values()].toSorted((a, b) => (a.id < b.id ? -1 : 1)));
  }

  roles(): Roles {
    return (this.#roles ??= {
      voters: this.list().flatMap(({ id, isLearner }) => (isLearner ? [] : id)),
      learners: this.list().flatMap(({ id, isLearner }) => (isLearner ? id : [])),
    });
  }

  get(id: bigint): Member | null {
    return this.#byId.get(id) ?? null;
  }

  isRemoved(id: bigint): boolean {
    return this.#removed.has(id);
  }

  get removed(): ReadonlySet<bigint> {
    return new Set(this.#removed.keys());
  }

  /** Returns the name that a removed member had, or null if no member with this id was removed. */
  nameOfRemoved(id: bigint): string | null {
    return this.#removed.get(id) ?? null;
  }

  /** Sets the first members of a new cluster. */
  bootstrap(members: readonly Member[]): void {
    for (const member of members) this.#store(member);
  }

  /**
   * Makes `members` the only members, and makes them voters, even if they were removed before. No log entry does this: it is only
   * for a new cluster with the data of an old one, as after a restore or with --force-new-cluster.
   */
  keepOnly(members: readonly Member[]): void {
    const kept = new Set(members.map(({ id }) => id));
    for (const other of this.list()) {
      if (!kept.has(other.id)) this.#store({ ...other, removed: true });
    }
    for (const member of members) {
      this.#removed.delete(member.id);
      this.#store({ ...member, isLearner: false, removed: false });
    }
  }

  /** Returns null if the change was made, else the error. */
  change(change: MembershipChange): ApiError | null {
    const { kind, member } = change;
    if (member === null) return API_ERRORS.memberNotFound;
    const existing = this.#byId.get(member.id);
    switch (kind) {
      case MembershipChangeKind.addVoter:
      case MembershipChangeKind.addLearner:
        return this.#add(member, kind === MembershipChangeKind.addLearner);
      case MembershipChangeKind.promote:
        if (existing === undefined) return API_ERRORS.memberNotFound;
        if (!existing.isLearner) return API_ERRORS.memberNotLearner;
        this.#store({ ...existing, isLearner: false });
        return null;
      case MembershipChangeKind.remove:
        if (existing === undefined) return API_ERRORS.memberNotFound;
        // Without a voter the cluster could never recover. Checked here too, since the check before the proposal can be disabled.
        if (this.#isLastVoter(existing)) return API_ERRORS.notEnoughStarted;
        this.#store({ ...existing, removed: true });
        return null;
      case MembershipChangeKind.update:
        if (existing === undefined) return API_ERRORS.memberNotFound;
        if (this.#hasUrlOfOther(member)) return API_ERRORS.peerUrlExists;
        this.#store({ ...existing, peerUrls: member.peerUrls });
        return null;
      default:
        return API_ERRORS.memberNotFound;
    }
  }

  /** Stores the name and the client URLs that a member has published. Does nothing if the member was removed. */
  publish(id: bigint, name: string, clientUrls: readonly string[]): void {
    const existing = this.#byId.get(id);
    if (existing !== undefined) this.#store({ ...existing, name, clientUrls });
  }

  #add(member: Member, isLearner: boolean): ApiError | null {
    if (this.#byId.has(member.id) || this.#removed.has(member.id)) return API_ERRORS.memberExists;
    if (this.#hasUrlOfOther(member)) return API_ERRORS.peerUrlExists;
    this.#store(storedMember({ id: member.id, peerUrls: member.peerUrls, isLearner }));
    return null;
  }

  #isLastVoter(member: Member): boolean {
    return !member.isLearner && this.list().every((one) => one === member || one.isLearner);
  }

  #hasUrlOfOther(member: Member): boolean {
    const wanted = new Set(member.peerUrls);
    return this.list().some(
      (other) => other.id !== member.id && other.peerUrls.some((url) => wanted.has(url)),
    );
  }

  #store(member: Member): void {
    const key = Buffer.alloc(8);
    key.writeBigUInt64BE(member.id);
    this.#writer.put(Bucket.members, key, encodeStoredMember(member));
    this.#updateInMemory(member);
  }

  #updateInMemory(member: Member): void {
    this.#list = null;
    this.#roles = null;
    if (member.removed) {
      this.#byId.delete(member.id);
      this.#removed.set(member.id, member.name);
    } else {
      this.#byId.set(member.id, member);
    }
  }
}
