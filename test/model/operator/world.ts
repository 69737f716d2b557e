/**
 * A modeled Kubernetes cluster with members: kubelets, volumes and a simplified Raft. The members' decisions about boot tickets
 * are the real ones (`node/server/boot/decide.ts`), and the API server is the fake one.
 */
import type { BootFile, BootReport } from "../../../src/api/boot.ts";
import { describeImpairment } from "../../../src/api/impairments.ts";
import type { Prng } from "../../../src/base/prng.ts";
import { decideBoot } from "../../../node/server/boot/decide.ts";
import { PERSISTENT_VOLUME_CLAIM, POD, CONFIG_MAP } from "../../../operator/kube/resources.ts";
import type { Claim, ConfigMap, Pod } from "../../../operator/cluster/model/kube-types.ts";
import { BOOT_ANNOTATION } from "../../../operator/cluster/model/names.ts";
import type { ReachedLimit } from "../../../operator/members/port.ts";
import type { FakeApi } from "./fake-api/fake-api.ts";
import type { VirtualTime } from "./virtual-time.ts";
import { type Disk, Lineage, type Running, type Seat, emptyDisk, idOf } from "./consensus.ts";
import { clusterIdOf, identityOf } from "./identities.ts";
import { copyOf, peersOf, refusalOf } from "./copied-disks.ts";
import { FollowedSource } from "./followed-source.ts";
import { Hindrances, prefixLimitsOf } from "./hindrances.ts";
import { MountedTls, NO_TLS } from "./mounted-tls.ts";
import {
  cordonedStatus,
  failedStatus,
  memoryLimitOf,
  memoryReport,
  observedStatus,
  outOfMemoryStatus,
  quotaOf,
  runningStatus,
  silentStatus,
  unboundStatus,
  versionOf,
} from "./pod-status.ts";
import { Releases } from "./releases.ts";
import { reaches } from "./reach.ts";
import { type Spoken, isAt, spokenBy, urlOf } from "./spoken.ts";
import { inherit, isCondemned, leaveOnly } from "./soundness.ts";

export const NAMESPACE = "data";

const TICK_MS = 250;
/** How long a volume may show an old ConfigMap if the pod's annotations do not change. */
const STALE_FILE_MS = 60_000;
/** Time until Kubernetes notices that a machine is off, and until it deletes the pods there. */
const UNREADY_MS = 50_000;
const EVICTED_MS = 300_000;
/** Last log line of a member that cannot read its data. */
const DAMAGED =
  "quorate: the record at 4711 has a wrong checksum: start it with --corruption-repair to rebuild it from its peers";

/** A running container with a member in it. */
export interface Process {
  readonly pod: string;
  readonly podUid: string;
  readonly claimUid: string;
  readonly url: string;
  /** When it has started, in milliseconds. */
  readonly upAt: number;
  /** The tag of its image. */
  readonly version: string;
  readonly quotaBytes: number;
  readonly prefixLimits: readonly ReachedLimit[];
  readonly spoken: Spoken;
  phase: BootReport["phase"];
  reason: string;
  /** The boot file that the volume shows. */
  file: BootFile;
  fileAt: number;
  annotation: string;
  /** The member has applied at least this many entries, because it answered a linearizable read. */
  readAt: number;
  /** When the pod is reported as ready; null while the member fails its readiness probe. */
  readyAt: number | null;
}

export class World {
  readonly api: FakeApi;
  readonly time: VirtualTime;
  readonly random: Prng;
  readonly disks: Map<string, Disk> = new Map();
  readonly processes: Map<string, Process> = new Map();
  readonly lineages: Map<string, Lineage> = new Map();
  readonly cluster: string;
  /** Pods without a network connection. */
  readonly cut: Set<string> = new Set();
  /** Learners that hear their leader, but apply nothing because its snapshot is still on the way. */
  readonly receiving: Set<string> = new Set();
  /** Why pods on full nodes cannot be resized, by name: `Infeasible` or `Deferred`. */
  readonly tight: Map<string, string> = new Map();
  /** UIDs of pods on machines that are off. Nothing confirms that such a pod has stopped. */
  readonly off: Set<string> = new Set();
  /** UIDs of claims whose volumes are on cordoned nodes. No new pod starts with them. */
  readonly cordoned: Set<string> = new Set();
  /** Pods that have dialed members in another namespace. */
  readonly intruders: Set<string> = new Set();
  /** False for members of a release that cannot tell that they were copied from another namespace. */
  noticesCopies = true;
  /** Members add no learner in the first seconds of their connections. */
  areConnectionsNew = false;
  /** How long Kubernetes takes to report that a member passes its readiness probe. */
  probeLagMs = 0;
  readonly releases: Releases = new Releases();
  /** Versions that do not start, with their last log output. */
  readonly broken: Map<string, string> = new Map();
  /** Versions that peers reject, with the reason. */
  readonly refused: Map<string, string> = new Map();
  /** Raised alarms as `NOSPACE id`. The ID 0 names no member. */
  readonly alarms: Set<string> = new Set();
  /** IDs of members with a divergent history. */
  readonly odd: Set<string> = new Set();
  /** Database sizes by member ID, in percent of the quota that the first member started with; 1 unless set. */
  readonly sizes: Map<string, number> = new Map();
  /** One percent of that quota in bytes; 0 before the first member has started. */
  percentBytes = 0;
  /** What files take beyond `sizes`, in the same unit. Null if members are of a release whose quota limits the files. */
  overheadPercent: number | null = null;
  /** What restores, recoveries, and promotions have added to the revision that members report. */
  revisionBump = 0;
  /** The revision at which keys were deleted that fill the quota; null if none wait for a compaction. */
  deletedAt: number | null = null;
  readonly hindrances: Hindrances = new Hindrances(this);
  /** The memory that the keys take. A member with a lower limit is killed. */
  memoryBytes = 0;
  /** Free space on each member's volume; null if members do not tell. */
  freeBytes: number | null = null;
  /** Maintenance calls to members, in order. */
  readonly care: string[] = [];
  /** Null if authentication is off. */
  rootPassword: string | null = null;
  /** The roles of each user. A restore replaces them with those of `Restores.users`. */
  users: Map<string, readonly string[]> = new Map();
  readonly tls: MountedTls;
  /** The cluster elsewhere that this one may follow. */
  readonly source: FollowedSource = new FollowedSource(this);
  /** Called after a quorum recovery, with the survivor's writes. */
  onForceNew: (writes: readonly number[]) => void = () => {};
  #ids = 0x1000;

  constructor(api: FakeApi, time: VirtualTime, random: Prng, cluster: string) {
    this.api = api;
    this.time = time;
    this.random = random;
    this.cluster = cluster;
    this.tls = new MountedTls(api, NAMESPACE, cluster);
  }

  start(): void {
    const tick = (): void => {
      this.#kubelets();
      this.#members();
      this.time.after(TICK_MS, tick);
    };
    tick();
    this.source.start();
  }

  podOf(name: string): Pod | null {
    return this.api.store.get(POD, { namespace: NAMESPACE, name }) as Pod | null;
  }

  /** Connected members of this cluster that run Raft. */
  running(lineage: Lineage): Running[] {
    const found: Running[] = [];
    for (const process of this.processes.values()) {
      const disk = this.disks.get(process.claimUid);
      if (disk === undefined || process.phase !== "Running" || disk.removed) continue;
      if (this.cut.has(process.pod) || this.refused.has(process.version)) continue;
      if (disk.identity?.clusterId.toString(16) !== lineage.clusterId) continue;
      if (disk.sidelined !== undefined) continue;
      found.push({ pod: process.pod, disk });
    }
    return found;
  }

  /** Whether exactly one cluster serves, and all of its members are running voters. */
  isWhole(replicas: number): boolean {
    const serving = [...this.lineages.values()].filter(({ leader }) => leader !== null);
    const [lineage] = serving;
    if (lineage === undefined || serving.length > 1) return false;
    const { seats } = lineage;
    if (seats.length !== replicas || seats.some(({ learner }) => learner)) return false;
    return this.running(lineage).length === replicas;
  }

  lineageOf(pod: string): Lineage | null {
    const process = this.processes.get(pod);
    const disk = process === undefined ? undefined : this.disks.get(process.claimUid);
    const id = disk?.identity?.clusterId.toString(16);
    return id === undefined ? null : (this.lineages.get(id) ?? null);
  }

  /** Stops the container. */
  stop(pod: string): void {
    this.processes.delete(pod);
    this.tls.forget(pod);
  }

  /** The machine of this pod fails. Kubernetes marks the pod as unready, and deletes it after five minutes. */
  loseMachine(name: string): void {
    const ref = { namespace: NAMESPACE, name };
    const pod = this.api.store.get(POD, ref) as Pod | null;
    const uid = pod?.metadata.uid ?? "";
    if (pod === null || this.off.has(uid)) return;
    this.off.add(uid);
    this.stop(name);
    this.time.after(UNREADY_MS, () => {
      const live = this.api.store.get(POD, ref) as Pod | null;
      if (live?.metadata.uid === uid && this.off.has(uid))
        this.#setStatus(live, silentStatus(live, this.time.wall()));
    });
    this.time.after(UNREADY_MS + EVICTED_MS, () => {
      if (this.api.store.get(POD, ref)?.metadata.uid === uid && this.off.has(uid))
        this.api.store.delete(POD, ref, { preconditions: { uid } });
    });
  }

  newId(): string {
    return (++this.#ids).toString(16);
  }

  report(pod: string): BootReport | null {
    const process = this.processes.get(pod);
    if (process === undefined || this.time.now() < process.upAt || this.cut.has(pod)) return null;
    const disk = this.disks.get(process.claimUid) ?? emptyDisk();
    const lineage = this.lineageOf(pod);
    const { identity } = disk;
    const refusal = disk.sidelined ?? this.refused.get(process.version);
    const original = copyOf(this, process);
    return this.releases.adapt({
      phase: process.phase,
      reason: refusal ?? process.reason,
      ...(refusal === undefined ? {} : { refusal }),
      ...(original === null ? {} : { copyOf: original }),
      ...(this.hindrances.isImpaired(process)
        ? { isImpaired: true, state: "impaired", reason: describeImpairment("disk") }
        : {}),
      name: pod,
      version: process.version,
      memberId: identity === null ? null : idOf(disk),
      clusterId: identity?.clusterId.toString(16) ?? null,
      incarnation: identity?.fenceIncarnation ?? null,
      usedNonce: identity?.usedNonce ?? null,
      lastTerm: identity === null ? null : (lineage?.term ?? 1),
      lastIndex: identity === null ? null : disk.index,
      appliedIndex: identity === null ? null : disk.index,
      leader:
        process.phase === "Running" && refusal === undefined ? (lineage?.leader ?? null) : null,
      ...memoryReport(this.podOf(pod), this.memoryBytes),
      tls: process.spoken.hasCertificates ? this.tls.report(pod, this.time.now()) : NO_TLS,
    });
  }

  #kubelets(): void {
    const pods = this.api.store.all(POD) as Pod[];
    for (const [name, process] of this.processes) {
      const pod = pods.find(({ metadata }) => metadata.name === name);
      if (pod?.metadata.uid !== process.podUid) this.stop(name);
    }
    for (const pod of pods) this.#kubelet(pod);
    const claims = new Set(
      this.api.store.all(PERSISTENT_VOLUME_CLAIM).map(({ metadata }) => metadata.uid),
    );
    for (const uid of this.disks.keys()) if (!claims.has(uid)) this.disks.delete(uid);
  }

  #kubelet(pod: Pod): void {
    const { name, uid = "", deletionTimestamp } = pod.metadata;
    const ref = { namespace: NAMESPACE, name };
    if (this.off.has(uid)) return;
    if (deletionTimestamp !== undefined) {
      if (!this.random.chance(0.3)) return;
      this.stop(name);
      this.api.store.delete(POD, ref, { preconditions: { uid }, gracePeriodSeconds: 0 });
      return;
    }
    if (this.#claimOf(name)?.status?.phase === "Pending")
      return this.#setStatus(pod, unboundStatus(pod));
    if (this.cordoned.has(this.#claimOf(name)?.metadata.uid ?? "") && !this.processes.has(name))
      return this.#setStatus(pod, cordonedStatus(pod));
    if (memoryLimitOf(pod) < this.memoryBytes) {
      this.stop(name);
      return this.#setStatus(pod, outOfMemoryStatus(pod, this.time.wall()));
    }
    const says = this.#failureOf(pod);
    if (says !== null) {
      this.stop(name);
      return this.#setStatus(pod, failedStatus(pod, says));
    }
    const process = this.processes.get(name) ?? this.#launch(pod);
    if (process === null) return;
    this.#refresh(process, pod);
    const now = this.time.now();
    const running = now >= process.upAt;
    const passes = running && this.#isReady(process);
    process.readyAt = passes ? (process.readyAt ?? now + this.probeLagMs) : null;
    const ready = now >= (process.readyAt ?? Infinity);
    this.#setStatus(pod, runningStatus(pod, running, ready, this.time.wall()));
  }

  /** Last log output of a container that keeps failing; null if it can start. */
  #failureOf(pod: Pod): string | null {
    const claim = this.#claimOf(pod.metadata.name);
    const disk = this.disks.get(claim?.metadata.uid ?? "");
    const refusal = refusalOf(disk, () => this.#bootFile(pod.metadata.name));
    if (refusal !== null) return refusal;
    return disk?.isDamaged === true ? DAMAGED : (this.broken.get(versionOf(pod)) ?? null);
  }

  #claimOf(pod: string): Claim | null {
    const ref = { namespace: NAMESPACE, name: `data-${pod}` };
    return this.api.store.get(PERSISTENT_VOLUME_CLAIM, ref) as Claim | null;
  }

  #launch(pod: Pod): Process | null {
    const { name, uid = "" } = pod.metadata;
    const claim = this.#claimOf(name);
    if (claim === null || pod.spec?.nodeName === undefined || !this.random.chance(0.5)) return null;
    if (claim.status === undefined && claim.spec?.storageClassName !== undefined) return null;
    const spoken = spokenBy(pod);
    if (spoken.hasCertificates && !this.tls.mount(pod, this.time.now())) return null;
    const claimUid = claim.metadata.uid ?? "";
    if (!this.disks.has(claimUid)) this.disks.set(claimUid, emptyDisk());
    const process: Process = {
      pod: name,
      podUid: uid,
      claimUid,
      url: urlOf(spoken, this.cluster, pod),
      upAt: this.time.now() + this.random.between(500, 4_000),
      version: versionOf(pod),
      quotaBytes: quotaOf(pod),
      prefixLimits: prefixLimitsOf(pod),
      spoken,
      phase: "Starting",
      reason: "",
      file: this.#bootFile(name),
      fileAt: this.time.now(),
      annotation: "",
      readAt: 0,
      readyAt: null,
    };
    this.processes.set(name, process);
    this.percentBytes ||= process.quotaBytes / 100;
    return process;
  }

  #bootFile(name: string): BootFile {
    const ref = { namespace: NAMESPACE, name: `${this.cluster}-boot` };
    const map = this.api.store.get(CONFIG_MAP, ref) as ConfigMap | null;
    const text = map?.data?.[`${name}.json`];
    return text === undefined ? { ticket: null, fence: null } : (JSON.parse(text) as BootFile);
  }

  /** The volume is updated soon after the pod's annotations change, and otherwise after up to a minute. */
  #refresh(process: Process, pod: Pod): void {
    const annotation = pod.metadata.annotations?.[BOOT_ANNOTATION] ?? "";
    const due = this.time.now() - process.fileAt >= STALE_FILE_MS;
    if (annotation === process.annotation && !due) return;
    if (!due && !this.random.chance(0.4)) return;
    process.annotation = annotation;
    process.file = this.#bootFile(process.pod);
    process.fileAt = this.time.now();
  }

  #isReady(process: Process): boolean {
    const lineage = this.lineageOf(process.pod);
    if (process.phase !== "Running" || lineage === null || lineage.leader === null) return false;
    if (this.cut.has(process.pod) || this.refused.has(process.version)) return false;
    if (this.hindrances.isImpaired(process)) return false;
    const pod = this.podOf(process.pod);
    if (pod !== null && this.source.refusesReads(pod, lineage)) return false;
    const disk = this.disks.get(process.claimUid);
    if (disk?.sidelined !== undefined) return false;
    const seat = lineage.seats.find(({ id }) => disk !== undefined && id === idOf(disk));
    return seat !== undefined && !seat.learner && !isCondemned(this, seat.id);
  }

  #setStatus(pod: Pod, status: NonNullable<Pod["status"]> | null): void {
    const { name } = pod.metadata;
    const pending = this.tight.get(name) ?? null;
    const next = observedStatus(pod, status, pending, this.time.wall());
    if (next !== null) this.api.setStatus(POD, { namespace: NAMESPACE, name }, next);
  }

  #members(): void {
    for (const process of this.processes.values()) {
      if (this.time.now() >= process.upAt) this.#decide(process);
    }
    for (const lineage of this.lineages.values()) {
      const running = this.running(lineage);
      lineage.elect(running);
      const receivers = running.filter(({ pod }) => !this.receiving.has(pod));
      lineage.replicate(receivers, (disk, from) => inherit(this, disk, from));
      this.#announceNames(lineage, running);
    }
  }

  #decide(process: Process): void {
    const disk = this.disks.get(process.claimUid);
    if (disk === undefined) return;
    const decision = decideBoot(process.file, {
      identity: disk.identity,
      removed: disk.removed,
      foreign: null,
      copyOf: copyOf(this, process),
    });
    const set = (phase: BootReport["phase"], reason: string): void => {
      process.phase = phase;
      process.reason = reason;
    };
    switch (decision.kind) {
      case "await":
        return set("AwaitingTicket", decision.reason);
      case "fenced":
        return set("Fenced", decision.reason);
      case "start":
        if (peersOf(this, process).some((url) => !url.includes(`.${NAMESPACE}.svc`)))
          this.intruders.add(process.pod);
        return set("Running", "");
      case "bootstrap":
        return this.#seed(process, disk, decision.ticket.nonce, decision.ticket.initialCluster);
      case "join":
        return this.#join(process, disk, decision.ticket);
      case "forceNew":
        return this.#forceNew(process, disk, decision.ticket);
    }
  }

  /** Bootstraps a cluster, unless another one answers at the URLs in the ticket. */
  #seed(process: Process, disk: Disk, nonce: string, initialCluster: string): void {
    const others = initialCluster.split(",").map((pair) => pair.split("=")[1]);
    for (const other of this.processes.values()) {
      const isThere = others.some((url) => reaches(process, other, url));
      if (other.pod !== process.pod && other.phase === "Running" && isThere) {
        process.phase = "AwaitingTicket";
        process.reason = "a cluster answers at its initialCluster";
        return;
      }
    }
    const clusterId = clusterIdOf(nonce);
    const id = this.newId();
    const seat: Seat = { id, url: process.url, learner: false, name: process.pod };
    this.lineages.set(clusterId, new Lineage(clusterId, seat, this.random.fork(clusterId)));
    disk.identity = identityOf(clusterId, id, 1, nonce);
    disk.index = 1;
    process.phase = "Running";
  }

  /** Asks running members for the membership. A member that has started once cannot join again with an empty disk. */
  #join(
    process: Process,
    disk: Disk,
    { nonce, clusterId, incarnation, initialCluster }: NonNullable<BootFile["ticket"]>,
  ): void {
    process.phase = "Starting";
    process.reason = "no place yet";
    const urls = initialCluster.split(",").map((pair) => pair.split("=")[1]);
    for (const other of this.processes.values()) {
      if (other.phase !== "Running" || !urls.some((url) => reaches(process, other, url))) continue;
      const lineage = this.lineageOf(other.pod);
      const told = this.disks.get(other.claimUid);
      if (lineage === null || told === undefined || lineage.clusterId !== clusterId) continue;
      // The ticket contains the URL under which the member was added.
      const own = urls.filter((url) => isAt(url ?? "", process.pod));
      const seat = lineage.seatsAt(told.index).find(({ url }) => own.includes(url));
      if (seat === undefined) continue;
      if (seat.name !== "") {
        process.phase = "AwaitingTicket";
        process.reason = `member ${seat.id} has started before`;
        return;
      }
      disk.identity = identityOf(lineage.clusterId, seat.id, incarnation, nonce);
      disk.index = 0;
      process.phase = "Running";
      process.reason = "";
      return;
    }
  }

  /** The survivor continues alone, as a new cluster with the same data. */
  #forceNew(
    process: Process,
    disk: Disk,
    { nonce, incarnation }: NonNullable<BootFile["ticket"]>,
  ): void {
    const before = this.lineageOf(process.pod);
    const clusterId = clusterIdOf(nonce);
    const id = this.newId();
    const own = before?.seatsAt(disk.index).find((seat) => seat.id === idOf(disk));
    const seat: Seat = { id, url: own?.url ?? process.url, learner: false, name: process.pod };
    const lineage = new Lineage(clusterId, seat, this.random.fork(clusterId));
    lineage.entries.unshift(...(before?.entries.slice(0, disk.index) ?? []));
    this.lineages.set(clusterId, lineage);
    if (before !== null) before.isGivenUp = true;
    leaveOnly(this, idOf(disk), id);
    this.onForceNew(lineage.writes);
    disk.identity = identityOf(clusterId, id, incarnation, nonce);
    disk.index = lineage.entries.length;
    process.phase = "Running";
  }

  /** Each new member publishes its name through the Raft log. */
  #announceNames(lineage: Lineage, running: readonly Running[]): void {
    for (const { disk, pod } of running) {
      const seat = lineage.seats.find(({ id }) => id === idOf(disk));
      if (seat === undefined || seat.name !== "" || disk.index < 1) continue;
      const seats = lineage.seats.map((each) => (each === seat ? { ...each, name: pod } : each));
      try {
        lineage.propose({ kind: "seats", seats }, running);
      } catch {
        // The next tick tries again.
      }
    }
  }
}
