/**
 * Builds the response to `GET /boot`, which tells the operator and administrators how far the member's startup has come, and what
 * keeps the member from serving. The process also answers before the member runs and after it has stopped.
 */
import type { BootPhase, BootReport, MemoryReport, TlsInUse } from "../../../src/api/boot.ts";
import { describeImpairment, type Impairment } from "../../../src/api/impairments.ts";
import type { MemberState } from "../../../src/api/member-states.ts";
import { OWN_RELEASE } from "../../../src/base/releases.ts";
import { dialHost, parseHostUrl } from "../../../src/base/urls.ts";
import { lookupFaultOf } from "../../../src/client/lookups.ts";
import type { IndexSize } from "../../../src/mvcc/index-size.ts";
import { ownCommit } from "../../../src/process/commit.ts";
import { NO_MEMBER } from "../../../src/raft/types.ts";
import { buildMemoryReport, type MemoryBudgets } from "../../base/config/memory.ts";
import type { CopyProgress } from "../../base/stats/copy-progress.ts";
import type { Identity } from "../../replica/storage/data-dir.ts";
import { heapLimitBytes, memoryLimitBytes } from "../../base/runtime/process-limits.ts";
import { QUORATE_VERSION } from "../../base/runtime/version.ts";

/** The last entry of the log, and the last applied one; null if they were not read yet. */
export interface Progress {
  readonly lastTerm: number | null;
  readonly lastIndex: number | null;
  readonly appliedIndex: number | null;
}

/** The parts of a running member that the report needs. */
export interface LiveMember {
  readonly replica: ReportedReplica;
  readonly health: { readonly impairment: Impairment | null };
  /** `withheld` says why this member must not serve its data; null if it may. */
  readonly states: { readonly own: MemberState; readonly withheld: string | null };
}

interface ReportedReplica {
  readonly identity: Identity;
  readonly config: MemoryBudgets;
  readonly machine: {
    readonly appliedIndex: number;
    readonly store: { indexSize(leasedKeys: number): IndexSize };
    readonly lessor: { readonly keyCount: number };
    readonly members: {
      list(): readonly { readonly id: bigint; readonly peerUrls: readonly string[] }[];
    };
  };
  readonly wal: { lastIndex(): number; term(index: number): number | null };
  /** `refusal` returns why this member's peers reject it, if too many do for it to be part of a quorum; otherwise "". */
  readonly links: { refusal(): string };
  leader(): bigint;
}

export interface TlsSides {
  readonly client: { readonly material: { readonly inUse: TlsInUse | null } };
  readonly peer: { readonly material: { readonly inUse: TlsInUse | null } };
}

const UNKNOWN_PROGRESS: Progress = { lastTerm: null, lastIndex: null, appliedIndex: null };

export class BootStatus {
  /** The namespace from which the pod or its disk was copied; null if neither is a copy. */
  copyOf: string | null = null;
  /** Null until the member begins to open its data. */
  progressOfCopy: CopyProgress | null = null;
  readonly #name: string;
  readonly #commit: string = ownCommit();
  readonly #tls: TlsSides;
  #phase: BootPhase = "Starting";
  #reason = "the process is starting";
  /** The report uses `#identity` and `#progress` only while no member is running. */
  #identity: Identity | null = null;
  #progress: Progress = UNKNOWN_PROGRESS;
  /** The running member; null before it runs and after it has stopped. */
  #member: LiveMember | null = null;

  constructor(name: string, tls: TlsSides) {
    this.#name = name;
    this.#tls = tls;
  }

  get phase(): BootPhase {
    return this.#phase;
  }

  /**
   * One sentence for the administrator; empty if there is no problem. While no member runs, this is the reason that was last set.
   * For a running member, it is the first of these that applies:
   * 1. The member must not serve its data.
   * 2. It has no leader, perhaps because its peers reject it or because of DNS.
   * 3. It is impaired.
   */
  get reason(): string {
    const member = this.#member;
    if (member === null) return this.#reason;
    if (member.states.withheld != null) return member.states.withheld;
    if (member.replica.leader() === NO_MEMBER) return explainMissingLeader(member);
    const { impairment } = member.health;
    return impairment === null ? this.#reason : describeImpairment(impairment);
  }

  /** Sets the phase and the reason. Returns true if either has changed. */
  set(phase: Exclude<BootPhase, "Running">, reason: string): boolean {
    const hasChanged = phase !== this.#phase || reason !== this.#reason;
    this.#phase = phase;
    this.#reason = reason;
    return hasChanged;
  }

  /** Sets which member the data belong to, before that member runs. */
  identify(identity: Identity | null, progress: Progress | null = null): void {
    this.#identity = identity;
    this.#progress = progress ?? UNKNOWN_PROGRESS;
  }

  /** Called when the member has started. From then on, the report shows the member's current state. */
  run(member: LiveMember): void {
    this.#phase = "Running";
    this.#reason = "";
    this.#member = member;
  }

  /**
   * Call this before the member stops. Copies its identity and progress, which the report shows from then on, together with the
   * `reason` for the stop.
   */
  keepLastState(reason: string): void {
    if (this.#member === null) return;
    this.#reason = reason;
    this.identify(this.#member.replica.identity, progressOf(this.#member.replica));
    this.#member = null;
  }

  report(): BootReport {
    const member = this.#member;
    const identity = member?.replica.identity ?? this.#identity;
    const leader = member?.replica.leader() ?? NO_MEMBER;
    const refusal = leader === NO_MEMBER ? (member?.replica.links.refusal() ?? "") : "";
    const copy = this.progressOfCopy?.report(performance.now()) ?? null;
    return {
      phase: this.#phase,
      reason: this.reason,
      name: this.#name,
      version: QUORATE_VERSION,
      commit: this.#commit,
      memberId: identity?.memberId.toString(16) ?? null,
      clusterId: identity?.clusterId.toString(16) ?? null,
      incarnation: identity?.fenceIncarnation ?? null,
      usedNonce: identity?.usedNonce ?? null,
      ...(member === null ? this.#progress : progressOf(member.replica)),
      leader: leader === NO_MEMBER ? null : leader.toString(16),
      ...(refusal === "" ? {} : { refusal }),
      ...(member?.health.impairment == null ? {} : { isImpaired: true }),
      ...(member === null ? {} : { state: member.states.own }),
      ...(this.copyOf === null ? {} : { copyOf: this.copyOf }),
      ...(copy === null ? {} : { copy }),
      tls: { client: this.#tls.client.material.inUse, peer: this.#tls.peer.material.inUse },
      ...(member === null ? {} : { memory: memoryOf(member.replica), needs: OWN_RELEASE.writes }),
    };
  }
}

function explainMissingLeader(member: LiveMember): string {
  const refusal = member.replica.links.refusal();
  return refusal === ""
    ? `there is no leader${dnsProblemOf(member.replica)}`
    : `its peers refuse this member: ${refusal}`;
}

/** Returns a clause that names a peer whose host name does not resolve, to append to a reason; "" if all names resolve. */
function dnsProblemOf({ identity, machine }: ReportedReplica): string {
  const peers = machine.members.list().filter(({ id }) => id !== identity.memberId);
  const hosts = peers.flatMap(({ peerUrls }) =>
    peerUrls.map((url) => dialHost(parseHostUrl(url)?.hostname ?? "")),
  );
  const unansweredHost = hosts.find((host) => lookupFaultOf(host) === "dnsFailing");
  if (unansweredHost !== undefined) return `, and DNS does not answer for ${unansweredHost}`;
  const unknownHost = hosts.find((host) => lookupFaultOf(host) === "unknownName");
  return unknownHost === undefined ? "" : `, and DNS has no record for ${unknownHost}`;
}

function memoryOf({ config, machine }: ReportedReplica): MemoryReport {
  return buildMemoryReport(
    config,
    machine.store.indexSize(machine.lessor.keyCount),
    memoryLimitBytes(),
    heapLimitBytes(),
  );
}

function progressOf({ wal, machine }: ReportedReplica): Progress {
  const lastIndex = wal.lastIndex();
  return { lastIndex, lastTerm: wal.term(lastIndex), appliedIndex: machine.appliedIndex };
}
