/**
 * Runs the Jobs that create and delete backups, and models their store. Jobs can fail or be killed, and a retry completes the
 * work.
 */
import { CONFIG_MAP, QUORATE_BACKUP } from "../../../operator/kube/resources.ts";
import type { QuorateBackup } from "../../../operator/api/gen/types.ts";
import type { BackupResult, TransferResult } from "../../../src/backup/transfer/result.ts";
import { GIVE_UP_ANNOTATION } from "../../../operator/backup/names.ts";
import type { Job } from "../../../operator/backup/objects.ts";
import type { ConfigMap } from "../../../operator/cluster/model/kube-types.ts";
import { type Vote, vote } from "../../../src/backup/transfer/comparison.ts";
import type { RecordedWitnesses } from "../../../src/backup/transfer/recorded-witnesses.ts";
import { timeText } from "../../../src/base/time-text.ts";
import { type Lineage, type Running, idOf } from "./consensus.ts";
import { testimonyOf } from "./soundness.ts";
import { dueJobs, endJob, flagOf } from "./jobs.ts";
import type { Sandbox } from "./sandbox.ts";
import { VERSION } from "./pod-status.ts";
import { isAt, schemeOfUrl } from "./spoken.ts";

export interface Snapshot {
  readonly writes: readonly number[];
  /** Root's password in the snapshot; null if authentication was off. */
  readonly password: string | null;
}

interface Stored extends Snapshot {
  readonly result: BackupResult;
}

/** A reconcile can take this long, so it may count on a backup that a person has deleted since. */
const RECONCILE_MS_MAX = 300_000;

export class StoredBackups {
  readonly #sandbox: Sandbox;
  /** Stored snapshots by the UID of their QuorateBackup. */
  readonly #stored = new Map<string, Stored>();
  /** The files that the operator has not deleted, with the time at which a person has. */
  readonly #unexpired = new Map<string, Stored & { readonly removedMs?: number }>();
  /** UIDs of the backups whose data a person has dismissed. */
  readonly #givenUp = new Set<string>();
  readonly #removedOnPurpose: Pick<Snapshot, "writes">[] = [];
  /** UIDs of the backups whose files may stay, because a person has deleted them or a backup that had their data. */
  readonly mayStay: Set<string> = new Set();
  /** Probabilities that a Job is killed after its work, and that it fails before. */
  killing = 0;
  failing = 0;
  /** Called with each new backup. Returns the result to report. */
  onStored: (job: Job, result: BackupResult, snapshot: Snapshot) => BackupResult = (_, result) =>
    result;
  /** Called with the UID of each backup whose file is deleted. */
  onRemoved: (uid: string) => void = () => {};
  /** Called when an invariant is violated. */
  onBreach: (what: string) => void = () => {};

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox;
  }

  start(): void {
    const { api, time } = this.#sandbox;
    const pass = (): void => {
      for (const job of dueJobs(api, time, "backup"))
        endJob(api, time, job, this.#end(job, "take"));
      for (const job of dueJobs(api, time, "delete"))
        endJob(api, time, job, this.#end(job, "remove"));
      for (const job of dueJobs(api, time, "exists")) endJob(api, time, job, this.#lookUp(job));
      time.after(1_000, pass);
    };
    pass();
  }

  /** UIDs of the backups that have a stored file. */
  get uids(): readonly string[] {
    return [...this.#stored.keys()];
  }

  /** The snapshot with this key; null if no backup stored it. */
  read(key: string): Snapshot | null {
    for (const [uid, stored] of this.#stored) if (key.includes(uid)) return stored;
    return null;
  }

  /** A person no longer needs the present backups of this cluster. */
  giveUp(clusterId: string): void {
    for (const [uid, { result }] of this.#stored)
      if (result.clusterId === clusterId) this.#givenUp.add(uid);
  }

  /** Deletes backups as a person does, who may give up their data first. */
  delete(names: readonly string[], givesUp: boolean): void {
    const { store } = this.#sandbox.api;
    for (const { metadata } of store.all(QUORATE_BACKUP)) {
      const { name, namespace = "", uid = "" } = metadata;
      if (metadata.annotations?.[GIVE_UP_ANNOTATION] === undefined) this.mayStay.add(uid);
      if (!names.includes(name)) continue;
      if (givesUp) {
        const patch = { metadata: { annotations: { [GIVE_UP_ANNOTATION]: "true" } } };
        store.mergePatch(QUORATE_BACKUP, { namespace, name }, patch, "person");
        this.#givenUp.add(uid);
        this.mayStay.delete(uid);
      }
      store.delete(QUORATE_BACKUP, { namespace, name });
    }
  }

  /** Called when the operator deletes a backup. Returns what is lost with it, or null if another backup has all of that. */
  onExpire({ metadata: { name, uid = "" }, status }: QuorateBackup): string | null {
    const expired = this.#unexpired.get(uid);
    this.#unexpired.delete(uid);
    if (expired === undefined || status?.phase !== "Complete" || this.#givenUp.has(uid))
      return null;
    const since = this.#sandbox.time.now() - RECONCILE_MS_MAX;
    const containing = [...this.#unexpired.values()].filter(({ writes, removedMs = Infinity }) => {
      const has = new Set(writes);
      return removedMs > since && expired.writes.every((id) => has.has(id));
    });
    if (containing.length === 0) return `acknowledged writes went with the backup ${name}`;
    const isConfirmed = ({ result }: Stored): boolean => result.confirmed === true;
    return isConfirmed(expired) && !containing.some(isConfirmed)
      ? `no confirmed backup has the writes of ${name}`
      : null;
  }

  #lookUp(job: Job): TransferResult {
    const keys = flagOf(job, "keys").split(",");
    const missing = keys.flatMap((key, position) => (this.read(key) === null ? position : []));
    return { kind: "exists", missing };
  }

  #end(job: Job, what: "take" | "remove"): TransferResult | null {
    const { random } = this.#sandbox.world;
    if (random.chance(this.failing))
      return { kind: "failure", reason: "StoreUnreachable", message: "the store does not answer" };
    const uid = flagOf(job, "backup-uid");
    const result = what === "take" ? this.#take(job, uid) : this.#remove(uid);
    return random.chance(this.killing) ? null : result;
  }

  /** A retry that finds a complete backup reports it. */
  #take(job: Job, uid: string): TransferResult {
    const found = this.#stored.get(uid);
    if (found !== undefined) return found.result;
    const { world } = this.#sandbox;
    // If all members have just been killed, the leader stays on record until the next tick.
    const lineage = [...world.lineages.values()].find(
      (each) => each.leader !== null && world.running(each).length > 0,
    );
    if (lineage === undefined)
      return { kind: "failure", reason: "ClusterUnavailable", message: "no member has a leader" };
    if (!this.#reaches(job, lineage)) {
      this.onBreach(
        `the Job ${job.metadata.name} reaches no member at ${flagOf(job, "endpoints")}`,
      );
      return { kind: "failure", reason: "ClusterUnavailable", message: "no member answers" };
    }
    const { agreeing, isConfirmed, differing } = this.#compare(job, lineage);
    if (isConfirmed && agreeing.some(({ disk }) => world.odd.has(idOf(disk))))
      this.onBreach(`the Job ${job.metadata.name} has confirmed wrong data`);
    const time = timeText(this.#sandbox.time.wall());
    const members = differing.map(({ pod }) => pod);
    const taken = {
      kind: "backup",
      uri: `s3://b/${uid}`,
      member: lineage.leader ?? "",
      revision: lineage.entries.length,
      clusterId: lineage.clusterId,
      serverVersion: VERSION,
      authEnabled: false,
      sizeBytes: 1,
      storedBytes: 1,
      sha256: "a".repeat(64),
      verified: true,
      confirmed: isConfirmed,
      ...(members.length === 0 ? {} : { difference: { time, members } }),
      seconds: 1,
    } as const;
    const snapshot = { writes: lineage.writes, password: world.rootPassword };
    const result = this.onStored(job, taken, snapshot);
    this.#stored.set(uid, { ...snapshot, result });
    this.#unexpired.set(uid, { ...snapshot, result });
    return result;
  }

  /** Votes as a Job does, with the record of witnesses that its pod mounts. */
  #compare(job: Job, lineage: Lineage): Vote<Running> {
    const { world, api } = this.#sandbox;
    const mounted = job.spec.template.spec.volumes?.find((each) => each.configMap)?.configMap;
    const ref = { namespace: job.metadata.namespace ?? "", name: mounted?.name ?? "" };
    const { data } = (api.store.get(CONFIG_MAP, ref) as ConfigMap | null) ?? {};
    const recorded = JSON.parse(
      data?.[mounted?.items?.[0]?.key ?? ""] ?? "{}",
    ) as RecordedWitnesses;
    const voters = lineage.seats.filter(({ learner }) => !learner).map(({ id }) => id);
    const testimonies = world
      .running(lineage)
      .filter(({ disk }) => voters.includes(idOf(disk)))
      .map((member) => {
        const { hash, isWitness, copyId } = testimonyOf(world, member.disk);
        return { id: member, hash, isWitness: isWitness || recorded[idOf(member.disk)] === copyId };
      });
    return vote(testimonies, voters.length);
  }

  /** Whether a running member serves one of the Job's endpoints. */
  #reaches(job: Job, lineage: Lineage): boolean {
    const { world } = this.#sandbox;
    const endpoints = flagOf(job, "endpoints").split(",");
    return world.running(lineage).some(({ pod }) => {
      const served = world.processes.get(pod)?.spoken.clients;
      return endpoints.some((url) => isAt(url, pod) && served?.has(schemeOfUrl(url)) === true);
    });
  }

  /** A file may be deleted only if its QuorateBackup is deleted, and its writes are elsewhere or were given up. */
  #remove(uid: string): TransferResult {
    const backups = this.#sandbox.api.store.all(QUORATE_BACKUP) as unknown as QuorateBackup[];
    const kept = backups.find(({ metadata }) => metadata.uid === uid);
    if (kept !== undefined && kept.metadata.deletionTimestamp === undefined)
      this.onBreach(`the file of ${kept.metadata.name} was removed, which nobody deletes`);
    const writes = this.#stored.get(uid)?.writes ?? [];
    const deleted = this.#stored.delete(uid) ? 1 : 0;
    const wasComplete = kept?.status?.revision !== undefined;
    const isContained = [...this.#stored.values(), ...this.#removedOnPurpose].some((other) =>
      new Set(writes).isSubsetOf(new Set(other.writes)),
    );
    if (this.#givenUp.has(uid)) this.#removedOnPurpose.push({ writes });
    else if (deleted === 1 && wasComplete && !isContained)
      this.onBreach(`acknowledged writes went with the file of ${kept.metadata.name}`);
    const unexpired = this.#unexpired.get(uid);
    if (unexpired !== undefined)
      this.#unexpired.set(uid, { ...unexpired, removedMs: this.#sandbox.time.now() });
    this.onRemoved(uid);
    return { kind: "delete", deleted };
  }
}
