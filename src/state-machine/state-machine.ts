/**
 * The replicated state machine applies log entries. The replicated state depends only on the entries, so all members reach the
 * same state. The clock only sets the deadlines of leases and tokens, which each member keeps for itself. Waiting clients only
 * affect the replies. An error that only this member sees, such as one of its disk, ends the process.
 *
 * `store` has the keys and their history. Like the leases, users, and members, it writes to `buffer`. `buffer.seal` ends an
 * entry, and only then may the entry's changes go on to `backend`, which keeps them on disk.
 *
 * A command returns its `Reply` at once, or `Work` if it may be large or need the disk. `Work` is a generator whose steps, called
 * slices, let the event loop run in between. An entry may ask for records from the disk only before its first change.
 *
 * This cluster may follow another one, called the source. The `followed…` commands in its log then wrap what the source has done.
 */
import { assert, unreachable } from "../base/assert.ts";
import { QuorateError } from "../base/errors.ts";
import { API_ERRORS, type ApiError } from "../api/api-errors.ts";
import { decodeCommand } from "../api/gen/command.ts";
import { FOLLOW_ERRORS } from "../api/follow-errors.ts";
import {
  type Command,
  type CommandKind,
  type FollowChange,
  type FollowedEntry,
  type FollowedRevision,
  type FollowedUsers,
  FollowState,
} from "../api/gen/command.ts";
import type { PutRequest, TxnRequest } from "../api/gen/kv.ts";
import type { Auth } from "../auth/auth.ts";
import type { Backend } from "../backend/backend.ts";
import { BackendBuffer } from "../backend/buffer.ts";
import { Bucket } from "../backend/buckets.ts";
import { Lessor } from "../lease/lessor.ts";
import type { CheckpointHeader, CheckpointSink } from "../mvcc/checkpoint.ts";
import { SUB_MAX } from "../mvcc/key-index.ts";
import type { Scheduler } from "../mvcc/scheduler.ts";
import { Store } from "../mvcc/store.ts";
import type { WriteTxn } from "../mvcc/write-txn.ts";
import { Alarms } from "./alarms.ts";
import { applyAuth } from "./auth-commands.ts";
import { Authorizer } from "./authorize.ts";
import { readRequestId, type RequestId } from "./command.ts";
import { applyRevision, whyEventsDoNotFit, missingLeaseOf } from "./followed-revision.ts";
import { type ChangePoint, Following } from "./following.ts";
import { Members, type Member, type Roles } from "./members.ts";
import type { LogEntry, StateMachineEvents, StateMachineOptions } from "./ports.ts";
import { oldestRevision, type OpReply, type Reply } from "./reply.ts";
import { deleteKeysOf } from "./revoke.ts";
import { RunningEntry } from "./running-entry.ts";
import { loadAuth, loadCluster } from "./small-buckets.ts";
import { Executor, keepsValueOrLease, mayWait, putsOf, type Work } from "./txn.ts";
import { type Rules, Versions } from "./versions.ts";

const LEASES_LOADED_PER_SLICE = 4_000;

export class StateMachine {
  readonly backend: Backend;
  readonly buffer: BackendBuffer;
  readonly store: Store;
  readonly lessor: Lessor;
  readonly members: Members;
  readonly alarms: Alarms;
  readonly versions: Versions;
  readonly auth: Auth;
  readonly authorizer: Authorizer;
  /** How far this cluster has followed its source. Also the `Rules` for the source's entries, as `versions` is for all others. */
  readonly following: Following;
  readonly #options: StateMachineOptions;
  /** Checks the entries of the source by the rules of the source's cluster version, which may differ from this cluster's. */
  readonly #sourceAuthorizer: Authorizer;
  readonly #executor: Executor;
  readonly #requestId: RequestId = { prefix: 0, sequence: 0 };
  #events: StateMachineEvents | null = null;
  #running: RunningEntry | null = null;
  /** Whether a call on this member waits for the current entry. */
  #hasWaitingCall = false;
  /** Whether a waiting call will read the reply's rows: a range's keys, or previous values. False for an entry of the source. */
  #wantsRows = false;
  #entryTerm = 0;
  #entryKind: CommandKind["kind"] = "put";
  /** The command that was started last. For an entry of the source, it is the wrapped command from the source's log. */
  #command: Command | null = null;

  /** Opens the state in `backend`, and rebuilds the key index. */
  static async open(options: StateMachineOptions): Promise<StateMachine> {
    const buffer = BackendBuffer.open(options.backend, options.runSoon);
    buffer.onFatal(options.onFatal);
    const store = await Store.open({
      backend: options.backend,
      buffer,
      scheduler: options.scheduler,
      cacheBytesMax: options.valueCacheBytes,
      compactionRowsMax: options.compactionBatchRevisions,
      compactionPauseMs: options.compactionSleepMs,
      ...(options.compactionObserver && { compactionObserver: options.compactionObserver }),
      checkpoint: options.checkpoint ?? null,
      onFatal: options.onFatal,
    });
    const lessor = new Lessor(buffer);
    const { scheduler } = options;
    await visitInSlices(await buffer.load(Bucket.lease), scheduler, ([key, payload]) =>
      lessor.load(key, payload),
    );
    await visitInSlices(store.takeLeases(), scheduler, ([key, id]) => {
      if (lessor.has(id)) lessor.attach(id, key);
    });
    const machine = new StateMachine(options, buffer, store, lessor, await loadAuth(buffer));
    await loadCluster(machine);
    store.resumeCompaction();
    return machine;
  }

  private constructor(
    options: StateMachineOptions,
    buffer: BackendBuffer,
    store: Store,
    lessor: Lessor,
    auth: Auth,
  ) {
    this.#options = options;
    this.backend = options.backend;
    this.buffer = buffer;
    this.store = store;
    this.lessor = lessor;
    this.members = new Members(buffer);
    this.alarms = new Alarms(buffer);
    this.auth = auth;
    this.versions = new Versions(buffer);
    this.following = new Following(buffer);
    this.authorizer = new Authorizer(auth, lessor, this.versions);
    this.#sourceAuthorizer = new Authorizer(auth, lessor, this.following);
    this.#executor = new Executor(store, lessor);
  }

  /** Writes the key index for a faster next start. Returns null in the middle of an entry. See Store.writeCheckpoint. */
  async writeCheckpoint(sink: CheckpointSink): Promise<CheckpointHeader | null> {
    if (this.#running !== null) return null;
    return await this.store.writeCheckpoint((key) => this.lessor.leaseOf(key), sink);
  }

  /** Must be called before the first entry is applied. */
  connect(events: StateMachineEvents): void {
    this.#events = events;
  }

  get appliedIndex(): number {
    return this.buffer.appliedIndex;
  }

  get appliedTerm(): number {
    return this.buffer.term;
  }

  membership(): Roles {
    return this.members.roles();
  }

  /** Sets the first members of a new cluster, as if the entry (`index`, `term`) had added them. */
  bootstrap(members: readonly Member[], index: number, term: number): void {
    assert(this.appliedIndex === 0, "only an empty store is bootstrapped");
    this.members.bootstrap(members);
    this.buffer.seal(index, term);
  }

  /** Removes all other members, as if an entry (`index`, `term`) had done it. No log has this entry. See Members.keepOnly. */
  keepOnly(members: readonly Member[], index: number, term: number): void {
    assert(
      this.#running === null && index > this.appliedIndex,
      "no entry is being applied, and the index is new",
    );
    this.members.keepOnly(members);
    this.alarms.keepOnly(new Set(members.map(({ id }) => id)));
    this.buffer.seal(index, term);
  }

  /** Applies an entry. Returns false if slices of it remain, for which `resume` must be called. */
  apply(entry: LogEntry): boolean {
    assert(this.#running === null, "one entry is applied at a time");
    if (entry.data.length === 0) {
      this.buffer.seal(entry.index, entry.term); // the first entry of a leader's term is empty
      return true;
    }
    readRequestId(entry.data, this.#requestId); // its prefix tells which member proposed the entry
    this.#hasWaitingCall =
      this.#requestId.prefix === this.#options.requestPrefix &&
      (this.#events?.isWaiting(this.#requestId.sequence) ?? false);
    this.#wantsRows = this.#hasWaitingCall;
    this.#entryTerm = entry.term;
    const outcome = this.#start(decodeCommand(entry.data)); // only `Work` has `next`
    if ("next" in outcome) {
      this.#running = new RunningEntry(entry, outcome, this.store);
      return this.#step();
    }
    this.#finish(entry, outcome);
    return true;
  }

  /** Reads what the next slice needs from the disk, so that `resume` does not block. Returns null if it needs nothing. */
  load(): Promise<void> | null {
    return this.#running?.needsRecords === true ? this.#running.load() : null;
  }

  /** Applies the next slice of the entry. Returns false if more remain. */
  resume(): boolean {
    // If the call has timed out in the meantime, it must get no reply. A reply may hold a pin, which keeps compactions from
    // removing its rows, and only the call would release that pin.
    this.#hasWaitingCall &&= this.#events?.isWaiting(this.#requestId.sequence) ?? false;
    this.#wantsRows &&= this.#hasWaitingCall;
    return this.#step();
  }

  #step(): boolean {
    const running = this.#running;
    assert(running !== null, "an entry was begun");
    const reply = running.step();
    if (reply === null) return false;
    this.#running = null;
    this.#finish(running.entry, reply);
    return true;
  }

  /**
   * Writes everything that was applied to the backend, and reports no more events. An entry that still waits for records has
   * changed nothing, and is dropped. Any other running entry is finished first, because the backend takes only whole entries.
   */
  async close(): Promise<void> {
    this.#events = null;
    if (this.#running?.needsRecords === true) this.#running = null;
    while (this.#running !== null && !this.resume()) await this.#options.scheduler.turn();
    await this.store.close();
    await this.buffer.close();
  }

  #finish(entry: LogEntry, reply: Reply): void {
    this.buffer.seal(entry.index, entry.term);
    this.#events?.onApplied(this.#entryKind, reply.kind !== "error", this.#command);
    if (this.#hasWaitingCall) this.#events?.onReply(this.#requestId.sequence, reply);
  }

  #start(command: Command): Reply | Work<Reply> {
    const { kind } = command;
    if (kind === null) throw unknownCommand();
    this.#entryKind = kind.kind;
    this.#command = command;
    const error = this.#reasonToReject(command, kind);
    return error === null ? this.#run(command, kind, this.versions) : this.#error(error);
  }

  #run(command: Command, kind: CommandKind, rules: Rules): Reply | Work<Reply> {
    switch (kind.kind) {
      case "put":
        return this.#put(kind);
      case "deleteRange":
        return this.#write((txn) => this.#executor.deleteRange(txn, kind.value, this.#wantsRows));
      case "txn":
        return this.#txn(kind.value, rules);
      case "compaction":
        return this.#compact(kind.value.revision);
      default:
        return this.#runOther(command, kind);
    }
  }

  #reasonToReject(command: Command, kind: CommandKind): ApiError | null {
    return (
      this.#permissionError(this.authorizer, command, kind) ??
      this.following.errorFor(kind.kind, command.own) ??
      this.alarms.errorFor(kind)
    );
  }

  /** `command.own` is set if a member proposed the command itself, or has already checked the user. */
  #permissionError(authorizer: Authorizer, command: Command, kind: CommandKind): ApiError | null {
    return this.auth.enabled && !command.own ? authorizer.checkEntry(command, kind) : null;
  }

  /** Applies every command that does not come from etcd's KV service. */
  #runOther(command: Command, kind: CommandKind): Reply | Work<Reply> {
    switch (kind.kind) {
      case "leaseGrant":
        return this.#leaseGrant(kind.value.id, kind.value.ttl);
      case "leaseRevoke":
        this.#events?.onRevoking(kind.value.id, command, this.#requestId);
        return this.#revoke(kind.value.id);
      case "leaseCheckpoint":
        for (const each of kind.value.leases)
          this.lessor.checkpoint(each, this.#options.clock.now());
        return this.#done();
      case "alarm": {
        const alarms = this.alarms.apply(kind.value);
        return { kind: "alarm", alarms, revision: this.store.revision };
      }
      case "memberAttributes":
        this.members.publish(kind.value.id, kind.value.name, kind.value.clientUrls);
        this.#events?.onMembers();
        return this.#done();
      case "membership": {
        const error = this.members.change(kind.value);
        this.#events?.onMembers();
        return error === null ? this.#done() : this.#error(error);
      }
      case "clusterVersion":
        this.versions.setCluster(kind.value.version);
        return this.#done();
      case "downgrade":
        this.versions.setDowngrade(kind.value);
        return this.#done();
      case "follow":
        return this.#follow(kind.value);
      case "promotion":
        return this.#promote(kind.value.bumpRevision);
      case "followedEntry":
        return this.#followedEntry(kind.value);
      case "followedRevision":
        return this.#followedRevision(kind.value);
      case "followedUsers":
        return this.#followedUsers(kind.value);
      default:
        return this.#auth(command, kind);
    }
  }

  #auth(command: Command, kind: CommandKind): Reply {
    const index = this.appliedIndex + 1;
    const outcome = applyAuth(this.auth, command, index, this.#options.clock.now());
    switch (outcome?.kind) {
      case "error":
        return this.#error(outcome.error);
      case "changed":
        this.#events?.onAuth(command);
        return this.#done();
      case "granted":
        return { kind: "authenticated", index, revision: this.store.revision };
      default:
        throw new QuorateError(
          "storage",
          `the log has the command '${kind.kind}', which this release cannot apply: start the release that wrote it`,
        );
    }
  }

  #follow(change: FollowChange): Reply {
    const error = this.following.change(change, this.#changePoint(0), this.alarms);
    if (error !== null) return this.#error(error);
    this.#events?.onFollowState();
    return this.#done();
  }

  /** Stops following. Adds `bump` to the revision, since the source may have used the next ones for writes that never arrived. */
  #promote(bump: number): Reply {
    const error = this.following.promote(this.#changePoint(bump), this.alarms);
    if (error !== null) return this.#error(error);
    this.store.raise(bump);
    this.#events?.onFollowState();
    return this.#done();
  }

  /** Returns the position of the current entry in this cluster's history. The entry adds `bump` to the revision. */
  #changePoint(bump: number): ChangePoint {
    return {
      index: this.appliedIndex + 1,
      term: this.#entryTerm,
      revision: this.store.revision + bump,
      clusterVersion: this.versions.cluster ?? "",
    };
  }

  /** Applies an entry of the followed cluster's log as that cluster did. The reply does not tell whether it failed there. */
  #followedEntry({ index, term, data }: FollowedEntry): Reply | Work<Reply> {
    const { record } = this.following;
    if (record.state !== FollowState.following || this.following.followsEtcd)
      return this.#error(this.#notFollowingError());
    if (index <= record.index) return this.#done(); // already applied
    if (index !== record.index + 1) return this.#error(FOLLOW_ERRORS.gap);
    this.#wantsRows = false;
    const outcome = data.length === 0 ? null : this.#runSourceCommand(decodeCommand(data));
    if (outcome !== null && "next" in outcome) return this.#finishSourceWork(outcome, index, term);
    this.following.advance(index, term);
    return this.#done();
  }

  *#finishSourceWork(work: Work<Reply>, index: number, term: number): Work<Reply> {
    yield* work;
    this.following.advance(index, term);
    return this.#done();
  }

  /** Returns null if the source has rejected the command, or if it concerns only the source's members, tokens, or alarms. */
  #runSourceCommand(command: Command): Reply | Work<Reply> | null {
    const { kind } = command;
    if (kind === null) throw unknownCommand();
    switch (kind.kind) {
      case "memberAttributes":
      case "membership":
      case "downgrade":
      case "authenticate":
      case "follow":
      case "promotion":
        return null;
      // A cluster sends its log only after it has stopped following any other. So these commands had no effect at the source.
      case "followedEntry":
      case "followedRevision":
      case "followedUsers":
        return null;
      default:
    }
    if (this.following.recordAlarmOrVersion(kind)) return null; // the source's alarms and version are only recorded
    this.#command = command;
    const error =
      this.#permissionError(this.#sourceAuthorizer, command, kind) ??
      this.following.errorOfSourceAlarms(kind);
    return error === null ? this.#run(command, kind, /* rules */ this.following) : null;
  }

  /** Writes one revision of the followed etcd, unless that shows that the data has diverged. Revision 0 changes only leases. */
  #followedRevision(followed: FollowedRevision): Reply | Work<Reply> {
    if (this.following.record.state !== FollowState.following || !this.following.followsEtcd)
      return this.#error(this.#notFollowingError());
    const { revision } = followed;
    if (revision > this.store.revision + 1) return this.#error(FOLLOW_ERRORS.gap);
    if (revision !== 0 && revision <= this.store.revision) return this.#done(); // already applied
    for (const { id, ttl } of followed.leases) this.#leaseGrant(id, ttl);
    if (missingLeaseOf(followed, this.lessor) !== null)
      return this.#error(API_ERRORS.leaseNotFound);
    return this.#writeRevision(followed);
  }

  *#writeRevision(followed: FollowedRevision): Work<Reply> {
    const difference = yield* whyEventsDoNotFit(followed, this.store);
    if (difference !== null) {
      this.following.diverge(difference);
      this.#events?.onFollowState();
      return this.#error(FOLLOW_ERRORS.diverged);
    }
    if (followed.revision !== 0) {
      const txn = this.store.beginWrite();
      yield* applyRevision(followed, txn, this.lessor);
      this.#endWrite(txn);
    }
    for (const id of followed.revokedLeases)
      if (this.lessor.find(id)?.keyCount === 0) this.lessor.revoke(id);
    return this.#done();
  }

  #followedUsers({ auth, users, roles }: FollowedUsers): Reply {
    if (this.following.record.state !== FollowState.following || !this.following.followsEtcd)
      return this.#error(this.#notFollowingError());
    const [authPairs = [], userPairs = [], rolePairs = []] = [auth, users, roles].map((records) =>
      records.map(({ key, value }) => [key, value] as const),
    );
    this.auth.replace({ auth: authPairs, users: userPairs, roles: rolePairs });
    this.#events?.onAuth(null);
    return this.#done();
  }

  #notFollowingError(): ApiError {
    const isDiverged = this.following.record.state === FollowState.diverged;
    return isDiverged ? FOLLOW_ERRORS.diverged : FOLLOW_ERRORS.notFollowing;
  }

  #put(kind: Extract<CommandKind, { kind: "put" }>): Reply | Work<Reply> {
    const error = this.#executor.checkPut(kind.value);
    if (error !== null) return this.#error(error);
    if (keepsValueOrLease(kind.value)) return this.#loadAndPut(kind.value);
    return this.#writePut(kind.value);
  }

  /** A put with `ignoreValue` or `ignoreLease` keeps the key's value or lease, which must be loaded first. */
  *#loadAndPut(request: PutRequest): Work<Reply> {
    yield* this.#executor.loadKeptContent([request]);
    return this.#writePut(request);
  }

  #writePut(request: PutRequest): Reply {
    const txn = this.store.beginWrite();
    const op = this.#executor.put(txn, request, this.#wantsRows);
    this.#endWrite(txn);
    if (op.previous === null) return { kind: "op", op, revision: this.store.revision, pin: null };
    return this.#opReply(op, /* wrote */ true);
  }

  #txn(request: TxnRequest, rules: Rules): Reply | Work<Reply> {
    if (mayWait(request)) return this.#loadAndRunTxn(request, rules);
    const branch = this.#executor.branch(request);
    const error = this.#executor.check(branch, rules);
    if (error !== null) return this.#error(error);
    return this.#write((txn) => this.#executor.run(txn, branch, this.#wantsRows));
  }

  /** Runs a transaction that compares a range, or that needs stored values or leases. */
  *#loadAndRunTxn(request: TxnRequest, rules: Rules): Work<Reply> {
    const executor = this.#executor;
    const branch = yield* executor.loadBranch(request, executor.currentPosition());
    const error = executor.check(branch, rules);
    if (error !== null) return this.#error(error);
    yield* executor.loadKeptContent(putsOf(branch));
    return yield* this.#write((txn) => executor.run(txn, branch, this.#wantsRows));
  }

  *#write(work: (txn: WriteTxn) => Generator<undefined, OpReply>): Work<Reply> {
    const txn = this.store.beginWrite();
    const op = yield* work(txn);
    return this.#opReply(op, this.#endWrite(txn));
  }

  /** If a call will read the reply's rows, pins them against compaction. A write's previous values are one revision back. */
  #opReply(op: OpReply, wrote: boolean): Reply {
    const { revision } = this.store;
    if (!this.#wantsRows) return { kind: "op", op, revision, pin: null };
    const oldest = oldestRevision(op, wrote ? revision - 1 : revision);
    return { kind: "op", op, revision, pin: this.store.pin({ main: oldest, sub: SUB_MAX }) };
  }

  /** Ends the transaction and reports its changes. Returns whether it has changed anything. */
  #endWrite(txn: WriteTxn): boolean {
    const { changes, unlisted } = txn;
    txn.end();
    assert(this.#command !== null, "only a command writes");
    if (changes.length > 0)
      this.#events?.onChanges(this.store.revision, changes, this.#command, unlisted);
    return changes.length > 0;
  }

  #compact(revision: number): Reply {
    const outcome = this.store.compact(revision);
    switch (outcome.kind) {
      case "compacted":
        return this.#error(API_ERRORS.compacted);
      case "future":
        return this.#error(API_ERRORS.futureRevision);
      case "scheduled":
        return { kind: "compaction", revision: this.store.revision, physical: outcome.done };
      default:
        return unreachable(outcome);
    }
  }

  #leaseGrant(id: bigint, ttl: number): Reply {
    const outcome = this.lessor.grant(id, ttl, this.#options.clock.now());
    switch (outcome.kind) {
      case "granted":
        return { kind: "leaseGrant", id, ttl: outcome.ttl, revision: this.store.revision };
      case "exists":
        return this.#error(API_ERRORS.leaseExists);
      case "tooLarge":
        return this.#error(API_ERRORS.leaseTtlTooLarge);
      case "notFound":
        return this.#error(API_ERRORS.leaseNotFound);
      default:
        return unreachable(outcome);
    }
  }

  /** Deletes all keys of the lease in one revision, in key order. */
  *#revoke(id: bigint): Work<Reply> {
    const lease = this.lessor.find(id);
    if (lease === undefined) return this.#error(API_ERRORS.leaseNotFound);
    const txn = this.store.beginWrite();
    this.store.counts.deletes += lease.keyCount;
    this.lessor.remove(id);
    yield* deleteKeysOf(lease, txn, this.lessor);
    this.#endWrite(txn);
    return this.#done();
  }

  #done(): Reply {
    return { kind: "done", revision: this.store.revision };
  }

  #error(error: ApiError): Reply {
    return { kind: "error", error, revision: this.store.revision };
  }
}

function unknownCommand(): QuorateError {
  return new QuorateError(
    "storage",
    "the log has a command that this release does not know: start the release that wrote it",
  );
}

/** Visits the items in slices, because a member that opens a snapshot of the leader still serves reads and watches meanwhile. */
async function visitInSlices<Item>(
  items: Iterable<Item>,
  scheduler: Scheduler,
  visit: (item: Item) => void,
): Promise<void> {
  let visited = 0;
  for (const item of items) {
    visit(item);
    if (++visited % LEASES_LOADED_PER_SLICE === 0) await scheduler.turn();
  }
}
