/** Runs the Jobs that verify and restore snapshots. A restore writes a cluster of one member to the disk of the first pod. */
import { JOB, PERSISTENT_VOLUME_CLAIM, SECRET, SERVICE } from "../../../operator/kube/resources.ts";
import type { TransferResult } from "../../../src/backup/transfer/result.ts";
import { keepsPrevious } from "../../../operator/transfer/restore.ts";
import type { Job } from "../../../operator/backup/objects.ts";
import type { ObjectRef } from "../../../operator/kube/api.ts";
import type { MemberId } from "../../../src/raft/types.ts";
import { type Disk, Lineage, emptyDisk, writesOf } from "./consensus.ts";
import {
  dueJobs,
  endJob,
  expiredJobs,
  flagOf,
  keepActive,
  keepWaiting,
  programImageOf,
  purposeOf,
} from "./jobs.ts";
import { SET_ASIDE_BYTES } from "./hindrances.ts";
import type { Sandbox } from "./sandbox.ts";
import { feasibleNodes } from "./scheduler.ts";
import type { Snapshot } from "./stored-backups.ts";
import { clusterIdOf } from "./identities.ts";
import { NAMESPACE } from "./world.ts";

/** "early": the check finds the damage. "late": the damage happens after the check, and the restore finds it. */
export type Damage = "early" | "late";

type Built = Snapshot & { readonly follows?: true; readonly clusterId?: string };

/** A node without a member. */
export const SPARE_NODE = "node-spare";
const NODES = [SPARE_NODE, ...Array.from({ length: 9 }, (_, at) => `node-kv-${at}`)];
/** Commands and flags that earlier releases reject. */
const NEW_WORDS =
  /^(relay|replace|restore-set-aside|newest-|--relay|--build-only|--check-program|--min-revision|--raise-to)/;

export class Restores {
  readonly #sandbox: Sandbox;
  /** Damaged snapshots, by their keys. */
  readonly damage: Map<string, Damage> = new Map();
  /** Whether a service mesh injects a container into the pods. */
  isMeshed = false;
  /** Whether network policies keep Jobs from reaching each other. */
  isIsolated = false;
  /** Images that nodes cannot pull, that a policy denies to pods, or that have the program of 0.1.0 or, "deleting", of 0.4.0. */
  readonly images: Map<string, "private" | "denied" | "released" | "deleting"> = new Map();
  /** The node to which the claim with backups is attached; null if any node can attach it. */
  attachedTo: string | null = null;
  /** Whether the snapshot of the followed cluster does not fit on the volume. */
  isTooLarge = false;
  /** Number of checks that will be killed and not retried before their deadline. */
  checkKills = 0;
  /** Number of restores that will be killed after they wrote the data, before they reported it. */
  kills = 0;
  /** Writes in a snapshot that lies on a claim, and root's password in it. */
  snapshot: readonly number[] = [];
  password: string | null = null;
  /** The users in every snapshot, with their roles. */
  users: ReadonlyMap<string, readonly string[]> = new Map();
  /** What the archives of clusters have, by "FOLDER/CLUSTER". Each write is a revision. */
  readonly archives: Map<string, readonly number[]> = new Map();
  /** Reads the source of a Job instead of the fields above. Returns a result if that fails. */
  bucket: ((job: Job) => Built | TransferResult) | null = null;
  /** Called when all members are stopped although the restore cannot succeed. */
  onIdle: (what: string) => void = () => {};
  /** Called with the pod that gets the data, and the writes in it. */
  onRestore: (pod: string, writes: readonly number[]) => void = () => {};

  /** Results by nonce: a retry that finds the restored data reports it, and does not read the snapshot again. */
  readonly #done = new Map<string, TransferResult>();
  /** Data that lie beside those of the member, by nonce and claim. */
  readonly #built = new Map<string, Built>();
  #wasServing = false;

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox;
  }

  get hasRestored(): boolean {
    return this.#done.size > 0;
  }

  start(): void {
    const { api, time } = this.#sandbox;
    const pass = (): void => {
      for (const job of expiredJobs(api, time, "verify")) api.store.delete(JOB, refTo(job));
      for (const job of this.placed("relay")) keepActive(api, job, SPARE_NODE);
      for (const job of this.placed("verify"))
        endJob(api, time, job, this.#cutOff(job) ?? this.#check(job), this.isMeshed);
      for (const job of ["restore", "restore-set-aside", "replace"].flatMap((each) =>
        this.placed(each),
      ))
        endJob(api, time, job, this.#cutOff(job) ?? this.#run(job), this.isMeshed);
      time.after(1_000, pass);
    };
    pass();
  }

  /** All Jobs that check a snapshot, finished or not. */
  get checks(): readonly Job[] {
    const jobs = this.#sandbox.api.store.all(JOB) as unknown as Job[];
    return jobs.filter((job) => purposeOf(job) === "verify");
  }

  /** Called when an operator stops all members. */
  judgeStop(): void {
    const operation = this.#sandbox.journal?.operation;
    this.#wasServing = false;
    if (operation?.type !== "Restore") return;
    this.#wasServing = this.#sandbox.condition("Available") === "True";
    const key = operation.source.pvc?.path ?? "";
    if (this.damage.get(key) === "early") this.onIdle(`for ${key}, which was always damaged`);
  }

  /** The due Jobs that a node accepts. The others stay pending. */
  placed(purpose: string): Job[] {
    const { api, time } = this.#sandbox;
    return dueJobs(api, time, purpose).filter((job) => {
      const [node] = feasibleNodes(api, NAMESPACE, job.spec.template.spec, NODES);
      if (node !== undefined) return this.#starts(job, node);
      keepActive(api, job);
      if (purpose === "restore" && this.#wasServing)
        this.onIdle(`for ${job.metadata.name}, which no node accepts`);
      return false;
    });
  }

  /** Whether the Job gets to do its work. If not, its status says why. */
  #starts(job: Job, node: string): boolean {
    const { api, time } = this.#sandbox;
    const image = this.images.get(programImageOf(job));
    const unknown = job.spec.template.spec.containers[0]?.args.find((arg) => NEW_WORDS.test(arg));
    if (image === "denied")
      api.setStatus(JOB, refTo(job), { startTime: job.metadata.creationTimestamp });
    else if (flagOf(job, "store") === "claim" && (this.attachedTo ?? node) !== node)
      keepWaiting(api, job, node, "ContainerCreating");
    else if (image === "private") keepWaiting(api, job, node, "ImagePullBackOff");
    else if (image === "released" && unknown !== undefined) {
      const message = `unknown flag ${unknown}: see --help`;
      endJob(api, time, job, { kind: "failure", reason: "Misconfigured", message });
    } else return true;
    return false;
  }

  /** Null unless the Job needs a relay that it cannot reach. */
  #cutOff(job: Job): TransferResult | null {
    const [name = ""] = flagOf(job, "relay").split(".");
    const { store } = this.#sandbox.api;
    const exists = [JOB, SERVICE, SECRET].every(
      (kind) => store.get(kind, { namespace: NAMESPACE, name }) !== null,
    );
    return name === "" || (exists && !this.isIsolated)
      ? null
      : { kind: "failure", reason: "StoreUnreachable", message: `${name} does not answer` };
  }

  #check(job: Job): TransferResult | null {
    if (this.checkKills > 0) {
      this.checkKills--;
      return null;
    }
    const key = sourceOf(job);
    if (this.damage.get(key) === "early") return damaged(key);
    const found = this.bucket?.(job) ?? this.#read(job) ?? gone(key);
    if ("kind" in found) return found;
    const sha256 = "a".repeat(64);
    return { kind: "verify", uri: key, sizeBytes: 1, storedBytes: 1, sha256, seconds: 1 };
  }

  #run(job: Job): TransferResult | null {
    const nonce = flagOf(job, "nonce");
    const done = this.#done.get(nonce);
    if (done !== undefined) return done;
    const ref = { namespace: NAMESPACE, name: `data-${flagOf(job, "member")}` };
    const place = `${nonce} ${this.#sandbox.api.store.get(PERSISTENT_VOLUME_CLAIM, ref)?.metadata.uid}`;
    const built =
      this.#built.get(place) ?? (purposeOf(job) === "replace" ? gone(place) : this.#build(job));
    if ("kind" in built) return built;
    this.#built.set(place, built);
    const clusterId = clusterIdOf(nonce);
    if (job.spec.template.spec.containers[0]?.args.includes("--build-only") === true)
      return {
        kind: "restore",
        clusterId,
        memberId: "0",
        revision: 0,
        ...this.#previousBytes(job, this.#diskOf(job).identity !== null),
        sizeBytes: 1,
        seconds: 1,
      };
    const result = this.renew(job, built);
    if (built.follows === true) this.#sandbox.world.source.begin(clusterId);
    if (this.kills === 0) return result;
    this.kills--;
    return null;
  }

  #diskOf(job: Job): Disk {
    const { api, world } = this.#sandbox;
    const ref = { namespace: NAMESPACE, name: `data-${flagOf(job, "member")}` };
    const uid = api.store.get(PERSISTENT_VOLUME_CLAIM, ref)?.metadata.uid ?? "";
    const disk = world.disks.get(uid) ?? emptyDisk();
    world.disks.set(uid, disk);
    return disk;
  }

  #isEarlierProgram(job: Job): boolean {
    return ["released", "deleting"].includes(this.images.get(programImageOf(job)) ?? "");
  }

  #previousBytes(job: Job, hasData: boolean): { readonly previousBytes?: number } {
    return this.#isEarlierProgram(job) ? {} : { previousBytes: hasData ? SET_ASIDE_BYTES : 0 };
  }

  /** Returns whether the previous data stay. */
  #setAside(job: Job, disk: Disk, follows: boolean): boolean {
    const lineage = this.#sandbox.world.lineages.get(disk.identity?.clusterId.toString(16) ?? "");
    const isDeleted = follows && this.#isEarlierProgram(job);
    if (lineage === undefined || isDeleted || !keepsPrevious(purposeOf(job) === "restore-copy"))
      return false;
    const writes = disk.isDamaged ? [] : writesOf(lineage.entries.slice(0, disk.index));
    disk.setAside = (disk.setAside ?? new Map<string, readonly number[]>()).set(
      flagOf(job, "nonce"),
      writes,
    );
    return true;
  }

  #build(job: Job): Built | TransferResult {
    const [, id] = flagOf(job, "set-aside").split(".before-");
    if (id !== undefined) {
      const writes = this.#diskOf(job).setAside?.get(id);
      return writes === undefined ? gone(id) : { writes, password: this.password };
    }
    if (flagOf(job, "follow") !== "") return this.#copy(job);
    const key = sourceOf(job);
    return this.damage.has(key)
      ? damaged(key)
      : (this.bucket?.(job) ?? this.#read(job) ?? gone(key));
  }

  /** The running cluster that the restored one follows from then on. */
  #copy(job: Job): Built | TransferResult {
    const { source } = this.#sandbox.world;
    if (flagOf(job, "endpoints") === source.wrongEndpoint)
      return { kind: "failure", reason: "Misconfigured", message: "it is another kind of server" };
    if (this.isTooLarge)
      return { kind: "failure", reason: "VolumeFull", message: "the volume has too little space" };
    if (source.isAway)
      return { kind: "failure", reason: "ClusterUnavailable", message: "no member answers" };
    return { writes: [...source.writes], password: null, follows: true };
  }

  /** Null if the snapshot was deleted from the store, or the archive lacks the moment. Snapshots on a claim are never deleted. */
  #read(job: Job): Snapshot | null {
    if (flagOf(job, "path") !== "") {
      const writes = this.archives.get(sourceOf(job)) ?? [];
      const revision = Number(flagOf(job, "to-revision") || writes.length);
      const isThere = writes.length > 0 && revision <= writes.length;
      return isThere ? { writes: writes.slice(0, revision), password: this.password } : null;
    }
    const stored = this.#sandbox.backups.read(flagOf(job, "key"));
    const isOnClaim = flagOf(job, "store") === "claim" || flagOf(job, "relay") !== "";
    if (stored !== null || !isOnClaim) return stored;
    return { writes: this.snapshot, password: this.password };
  }

  /** Makes the disk of the Job's member that of a new cluster with this content. A retry reports the same result. */
  renew(
    job: Job,
    { writes, password, follows, clusterId: sourceClusterId }: Built,
  ): TransferResult {
    const { world } = this.#sandbox;
    const nonce = flagOf(job, "nonce");
    const done = this.#done.get(nonce);
    if (done !== undefined) return done;
    const member = flagOf(job, "member");
    this.onRestore(member, writes);
    world.rootPassword = password;
    world.users = new Map(this.users);
    const disk = this.#diskOf(job);
    const previous = this.#previousBytes(job, this.#setAside(job, disk, follows === true));
    const clusterId = clusterIdOf(flagOf(job, "nonce"));
    const id = world.newId();
    const url = flagOf(job, "peer-urls");
    const seat = { id, url, learner: false, name: member };
    const lineage = new Lineage(clusterId, seat, world.random.fork(clusterId));
    for (const write of writes) lineage.entries.push({ kind: "write", id: write });
    world.lineages.set(clusterId, lineage);
    disk.removed = false;
    disk.isDamaged = false;
    disk.index = lineage.entries.length;
    disk.identity = {
      clusterId: BigInt(`0x${clusterId}`),
      memberId: BigInt(`0x${id}`) as MemberId,
      idSeed: 1n,
      fenceIncarnation: Number(flagOf(job, "incarnation")),
      usedNonce: null,
    };
    const revision = disk.index;
    const result: TransferResult = {
      kind: "restore",
      clusterId,
      memberId: id,
      revision,
      ...previous,
      ...(sourceClusterId === undefined ? {} : { sourceClusterId }),
      sizeBytes: 1,
      seconds: 1,
    };
    this.#done.set(nonce, result);
    return result;
  }
}

/** The key of a snapshot, or the folder of an archive. */
function sourceOf(job: Job): string {
  return flagOf(job, "key") || `${flagOf(job, "path")}/${flagOf(job, "cluster")}`;
}

function damaged(key: string): TransferResult {
  const message = `${key} differs from the file that was stored`;
  return { kind: "failure", reason: "SnapshotDamaged", message };
}

function refTo({ metadata }: Job): ObjectRef {
  return { namespace: NAMESPACE, name: metadata.name };
}

function gone(key: string): TransferResult {
  return { kind: "failure", reason: "NotFound", message: `there is no ${key}` };
}
