/** Runs the Jobs that verify and restore snapshots. A restore writes a cluster of one member to the disk of the first pod. */
import { JOB, PERSISTENT_VOLUME_CLAIM } from "../../operator/kube/resources.ts";
import type { TransferResult } from "../../src/backup/transfer/result.ts";
import type { Job } from "../../operator/backup/objects.ts";
import type { ObjectRef } from "../../operator/kube/api.ts";
import type { MemberId } from "../../src/raft/types.ts";
import { Lineage, emptyDisk } from "./consensus.ts";
import { dueJobs, endJob, expiredJobs, flagOf, purposeOf } from "./jobs.ts";
import type { Sandbox } from "./sandbox.ts";
import type { Snapshot } from "./stored-backups.ts";
import { clusterIdOf } from "./identities.ts";
import { NAMESPACE } from "./world.ts";

/** "early": the check finds the damage. "late": the damage happens after the check, and the restore finds it. */
export type Damage = "early" | "late";

export class Restores {
  readonly #sandbox: Sandbox;
  /** Damaged snapshots, by their keys. */
  readonly damage: Map<string, Damage> = new Map();
  /** Whether a service mesh injects a container into the pods. */
  isMeshed = false;
  /** Number of checks that will be killed and not retried before their deadline. */
  checkKills = 0;
  /** Number of restores that will be killed after they wrote the data, before they reported it. */
  kills = 0;
  /** Writes in a snapshot that lies on a claim, and root's password in it. */
  snapshot: readonly number[] = [];
  password: string | null = null;
  /** What the archives of clusters have, by "FOLDER/CLUSTER". Each write is a revision. */
  readonly archives: Map<string, readonly number[]> = new Map();
  /** Called when all members are stopped although the restore cannot succeed. */
  onIdle: (what: string) => void = () => {};
  /** Called with the pod that gets the data, and the writes in it. */
  onRestore: (pod: string, writes: readonly number[]) => void = () => {};

  /** Results by nonce: a retry that finds the restored data reports it, and does not read the snapshot again. */
  readonly #done = new Map<string, TransferResult>();

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox;
  }

  start(): void {
    const { api, time } = this.#sandbox;
    const pass = (): void => {
      for (const job of expiredJobs(api, time, "verify")) api.store.delete(JOB, refTo(job));
      for (const job of dueJobs(api, time, "verify"))
        endJob(api, time, job, this.#check(job), this.isMeshed);
      for (const job of dueJobs(api, time, "restore"))
        endJob(api, time, job, this.#run(job), this.isMeshed);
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
    if (operation?.type !== "Restore") return;
    const key = operation.source.pvc?.path ?? "";
    if (this.damage.get(key) === "early") this.onIdle(`for ${key}, which was always damaged`);
  }

  #check(job: Job): TransferResult | null {
    if (this.checkKills > 0) {
      this.checkKills--;
      return null;
    }
    const key = sourceOf(job);
    if (this.damage.get(key) === "early") return damaged(key);
    if (this.#read(job) === null) return gone(key);
    const sha256 = "a".repeat(64);
    return { kind: "verify", uri: key, sizeBytes: 1, storedBytes: 1, sha256, seconds: 1 };
  }

  #run(job: Job): TransferResult | null {
    const nonce = flagOf(job, "nonce");
    const done = this.#done.get(nonce);
    if (done !== undefined) return done;
    if (flagOf(job, "follow") !== "") return this.#copy(job);
    const key = sourceOf(job);
    const found = this.damage.get(key);
    if (found !== undefined) return damaged(key);
    const snapshot = this.#read(job);
    if (snapshot === null) return gone(key);
    const result = this.renew(job, snapshot);
    if (this.kills === 0) return result;
    this.kills--;
    return null;
  }

  /** The running cluster that the restored one follows from then on. */
  #copy(job: Job): TransferResult {
    const { source } = this.#sandbox.world;
    if (flagOf(job, "endpoints") === source.wrongEndpoint)
      return { kind: "failure", reason: "Misconfigured", message: "it is another kind of server" };
    if (source.isAway)
      return { kind: "failure", reason: "ClusterUnavailable", message: "no member answers" };
    const result = this.renew(job, { writes: source.writes, password: null });
    if (result.kind === "restore") source.begin(result.clusterId);
    return result;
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
    if (stored !== null || flagOf(job, "store") !== "claim") return stored;
    return { writes: this.snapshot, password: this.password };
  }

  /** Makes the disk of the Job's member that of a new cluster with this content. A retry reports the same result. */
  renew(job: Job, { writes, password }: Snapshot): TransferResult {
    const { api, world } = this.#sandbox;
    const nonce = flagOf(job, "nonce");
    const done = this.#done.get(nonce);
    if (done !== undefined) return done;
    const member = flagOf(job, "member");
    this.onRestore(member, writes);
    world.rootPassword = password;
    const ref = { namespace: NAMESPACE, name: `data-${member}` };
    const uid = api.store.get(PERSISTENT_VOLUME_CLAIM, ref)?.metadata.uid ?? "";
    const disk = world.disks.get(uid) ?? emptyDisk();
    world.disks.set(uid, disk);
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
      incarnation: 1n,
      fenceIncarnation: Number(flagOf(job, "incarnation")),
      usedNonce: null,
    };
    const revision = disk.index;
    const result: TransferResult = {
      kind: "restore",
      clusterId,
      memberId: id,
      revision,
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
