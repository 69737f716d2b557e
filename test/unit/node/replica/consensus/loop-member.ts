/** Members in one process: the real loop, Raft, log and state machine, with disks in memory and a simulated clock. */
import { setImmediate } from "node:timers/promises";

import { RaftLoop } from "../../../../../node/replica/consensus/raft-loop.ts";
import { MemberStats } from "../../../../../node/base/stats/stats.ts";
import type { ProposalFailure } from "../../../../../node/replica/consensus/proposals.ts";
import { MemberRaftStorage } from "../../../../../node/replica/consensus/raft-storage.ts";
import { storedMember, type CommandKind } from "../../../../../src/api/gen/command.ts";
import { putRequest } from "../../../../../src/api/gen/kv.ts";
import { MemoryBackend } from "../../../../support/memory-backend.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import { toKey } from "../../../../../src/base/bytes.ts";
import { StateMachine } from "../../../../../src/state-machine/state-machine.ts";
import type { Message } from "../../../../../src/raft/message.ts";
import { Raft } from "../../../../../src/raft/raft.ts";
import {
  EntryKind,
  type HardState,
  type Index,
  type MemberId,
  type Term,
} from "../../../../../src/raft/types.ts";
import type { Wal } from "../../../../../src/wal/wal.ts";
import { LogDisk } from "../../../../model/simulation/log-device.ts";
import { entryData, PREFIX, text } from "../../../../support/fixtures/state-machine.ts";
import { testScheduler } from "../../../../support/fixtures/mvcc.ts";
import { openOn } from "../../../../model/simulation/wal-harness.ts";
import { Prng } from "../../../../../src/base/prng.ts";

export const TIMEOUT_MS = 7_000;
const INITIAL_STATE: HardState = { term: 1 as Term, vote: 0n as MemberId, commit: 1 as Index };

/** How a proposal ended. `refused` means that applying it returned an error. */
export type Ending = "applied" | "refused" | ProposalFailure;

/** Several members and the links between them. Time passes only by `tick`. */
export class Cluster {
  readonly members: Member[] = [];
  /** Directions in which messages are lost, as `from>to`. */
  readonly cut: Set<string> = new Set();
  nowMs = 0;
  /** How long each entry takes to apply. */
  applyMs = 0;
  /** Called before each message is delivered. */
  onMessage: (message: Message) => void = () => {};
  isStoreFull = false;
  /** The members whose disks complete nothing, and the operations that wait. */
  readonly heldDisks: Map<MemberId, (() => void)[]> = new Map();
  readonly initial: HardState;

  private constructor(initial: HardState) {
    this.initial = initial;
  }

  static async of(count: number, initial: HardState = INITIAL_STATE): Promise<Cluster> {
    const cluster = new Cluster(initial);
    const ids = Array.from({ length: count }, (_, at) => BigInt(at + 1) as MemberId);
    for (const id of ids) cluster.members.push(await Member.open(cluster, id, ids));
    return cluster;
  }

  member(at: number): Member {
    const member = this.members[at];
    if (member === undefined) throw new Error(`no member ${at}`);
    return member;
  }

  /** Runs cycles until no member has one due. */
  async settle(): Promise<void> {
    for (let quiet = 0; quiet < 3;) {
      await setImmediate();
      quiet++;
      for (const member of this.members) if (member.runCycles()) quiet = 0;
    }
  }

  /** Fires the timers of the members `count` times, 100 ms apart. */
  async tick(count: number, only: readonly Member[] = this.members): Promise<void> {
    for (let at = 0; at < count; at++) {
      this.nowMs += 100;
      for (const member of only) member.loop.tick();
      await this.settle();
    }
  }

  /** Makes the member at this position the leader. */
  async elect(at: number): Promise<Member> {
    const member = this.member(at);
    member.loop.campaign();
    await this.settle();
    return member;
  }

  /** Runs `during` while no write of `member` becomes durable. */
  async withHeldDisk({ id }: Member, during: () => Promise<void>): Promise<void> {
    const waiting: (() => void)[] = [];
    this.heldDisks.set(id, waiting);
    await during();
    this.heldDisks.delete(id);
    for (const complete of waiting) complete();
    await this.settle();
  }

  isolate(member: Member): void {
    for (const other of this.members) {
      this.cut.add(`${member.id}>${other.id}`).add(`${other.id}>${member.id}`);
    }
  }

  heal(): void {
    this.cut.clear();
  }

  async close(): Promise<void> {
    for (const { loop } of this.members) loop.stop();
    for (const { machine } of this.members) await machine.close();
  }
}

export class Member {
  readonly id: MemberId;
  readonly machine: StateMachine;
  readonly stats: MemberStats = new MemberStats();
  readonly loop: RaftLoop;
  readonly raft: Raft;
  readonly wal: Wal;
  /** Called when the role changes, as the lease manager is in a real member. */
  onRole: (leads: boolean) => void = () => {};
  onCycleEnd: () => void = () => {};
  onSnapshot: () => void = () => {
    throw new Error("these members send no snapshots");
  };
  onFatal: (error: unknown) => void = (error) => {
    throw error;
  };
  /** How many cycles have ended. */
  cycles = 0;
  /** The most entries that were applied in one cycle. */
  appliedInCycleMax = 0;
  /** Whether the last cycle that was scheduled was not to wait for other requests. */
  isDueAtOnce = false;
  #appliedBefore = 1;
  readonly #due: (() => void)[] = [];
  #sequence: number;

  static async open(cluster: Cluster, id: MemberId, ids: readonly MemberId[]): Promise<Member> {
    const { wal } = await openOn(new LogDisk(), {
      segmentBytes: 256 * 1024,
      schedule: (complete) => cluster.heldDisks.get(id)?.push(complete) ?? queueMicrotask(complete),
    });
    const machine = await StateMachine.open({
      backend: new MemoryBackend(),
      clock: { now: () => cluster.nowMs },
      scheduler: testScheduler,
      valueCacheBytes: 0,
      compactionBatchRevisions: 1000,
      compactionSleepMs: 0,
      onFatal: (error) => {
        throw error;
      },
      requestPrefix: PREFIX,
    });
    machine.bootstrap(
      ids.map((of) => storedMember({ id: of, peerUrls: [`http://${of}`] })),
      1,
      1,
    );
    await new Promise<void>((resolve) =>
      wal.reset(1 as Index, 1 as Term, cluster.initial, resolve),
    );
    return new Member(cluster, id, wal, machine);
  }

  private constructor(cluster: Cluster, id: MemberId, wal: Wal, machine: StateMachine) {
    this.id = id;
    this.wal = wal;
    this.machine = machine;
    this.#sequence = Number(id) * 1_000_000;
    this.raft = new Raft({
      id,
      storage: new MemberRaftStorage(
        wal,
        () => machine,
        cluster.initial,
        () => this.loop.schedule(),
      ),
      random: new Prng(Number(id)),
      logger: silentLogger,
      electionTicks: 10,
      heartbeatTicks: 1,
      preVote: true,
      checkQuorum: true,
      applied: 1 as Index,
      appendBytesMax: 1 << 20,
      inflightMessagesMax: 64,
      inflightBytesMax: 1 << 20,
      uncommittedBytesMax: 1 << 20,
      cachedBytesMax: 1 << 20,
    });
    this.loop = new RaftLoop({
      raft: this.raft,
      log: wal,
      machine: () => machine,
      events: {
        send: (messages) => {
          for (const message of messages) {
            if (cluster.cut.has(`${id}>${message.to}`)) continue;
            cluster.onMessage(message);
            cluster.members.find((of) => of.id === message.to)?.loop.receive(message);
          }
        },
        onSoftState: ({ role }) => this.onRole(role === "leader"),
        installSnapshot: () => this.onSnapshot(),
        endOfCycle: (applied) => {
          this.cycles++;
          this.appliedInCycleMax = Math.max(this.appliedInCycleMax, applied - this.#appliedBefore);
          this.#appliedBefore = applied;
          this.onCycleEnd();
        },
      },
      clock: { now: () => cluster.nowMs },
      logger: silentLogger,
      onFatal: (error) => this.onFatal(error),
      soon: (cycle, atOnce) => {
        this.#due.push(cycle);
        this.isDueAtOnce = atOnce;
      },
      applied: 1 as Index,
      hardState: cluster.initial,
      proposalBudgetBytes: 10_000,
      storeFill: () => (cluster.isStoreFull ? 2 : 0),
      requestTimeoutMs: TIMEOUT_MS,
      warnApplyMs: 100,
      stats: this.stats,
    });
    machine.connect({
      isWaiting: (sequence) => this.loop.proposals.isWaiting(sequence),
      onReply: (sequence, reply) => this.loop.settle(sequence, reply),
      onChanges: () => {},
      onMembers: () => {},
      onApplied: (kind, succeeded) => {
        this.stats.applies.onApplied(kind, succeeded);
        cluster.nowMs += cluster.applyMs;
      },
      onAuth: () => {},
      onFollowState: () => {},
      onRevoking: () => {},
    });
  }

  /** Runs the cycles that are due. Returns false if there were none. */
  runCycles(): boolean {
    const due = this.#due.splice(0);
    for (const cycle of due) cycle();
    return due.length > 0;
  }

  get dueCycles(): number {
    return this.#due.length;
  }

  /** Proposes a put. The returned array receives each answer, so that a test can find duplicates. */
  put(key: string, value = "", kind: EntryKind = EntryKind.normal, mayWait = true): Ending[] {
    const command: CommandKind = {
      kind: "put",
      value: putRequest({ key: text(key), value: text(value) }),
    };
    return this.propose(command, kind, mayWait);
  }

  propose(command: CommandKind, kind: EntryKind = EntryKind.normal, mayWait = true): Ending[] {
    const sequence = ++this.#sequence;
    const endings: Ending[] = [];
    this.loop.propose({
      sequence,
      kind,
      data: entryData(sequence, command),
      sentAtMs: -1,
      index: 0,
      mayWait,
      onReply: (reply) => endings.push(reply.kind === "error" ? "refused" : "applied"),
      onFailure: (failure) => endings.push(failure),
    });
    return endings;
  }

  /** Starts a linearizable read. The returned array receives the version of `key` when the read is served. */
  read(key: string): (number | string)[] {
    const seen: (number | string)[] = [];
    this.loop.linearize({
      onReadable: () => seen.push(this.version(key)),
      onReadFailure: (failure) => seen.push(failure),
    });
    return seen;
  }

  /** How often `key` was put; 0 if it does not exist. */
  version(key: string): number {
    return this.machine.store.current(toKey(text(key)))?.version ?? 0;
  }
}
