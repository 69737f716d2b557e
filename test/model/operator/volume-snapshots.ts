/**
 * The snapshot controller and a storage that can copy volumes: a VolumeSnapshot is taken, then copied, and then ready. A claim
 * that names one gets its data. As documented, the controller goes on trying after an error.
 */
import { PERSISTENT_VOLUME_CLAIM, VOLUME_SNAPSHOT } from "../../../operator/kube/resources.ts";
import type { VolumeSnapshot } from "../../../operator/backup/volume-snapshot.ts";
import type { TransferResult } from "../../../src/backup/transfer/result.ts";
import type { Claim } from "../../../operator/cluster/model/kube-types.ts";
import type { Job } from "../../../operator/backup/objects.ts";
import { type Disk, writesOf } from "./consensus.ts";
import { dueJobs, endJob, flagOf } from "./jobs.ts";
import type { Sandbox } from "./sandbox.ts";
import { NAMESPACE } from "./world.ts";

const EVERY_MS = 500;

export class VolumeSnapshots {
  readonly #sandbox: Sandbox;
  /** Data by UID of the VolumeSnapshot. */
  readonly #taken = new Map<string, { readonly disk: Disk; readonly at: number }>();
  /** Time until a snapshot is taken, and from then until it is ready. */
  takingMs = 1_000;
  copyingMs = 10_000;
  /** The error of a failed poll during the copy. It stays in the status until the snapshot is ready. */
  pollError: string | null = null;
  /** The only class that the storage has; null: it accepts any. */
  onlyClass: string | null = null;
  /** Number of Jobs that will be killed after they have changed the data, before they report it. */
  kills = 0;

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox;
  }

  start(): void {
    const { api, time } = this.#sandbox;
    const pass = (): void => {
      for (const each of api.store.all(VOLUME_SNAPSHOT)) this.#sync(each as VolumeSnapshot);
      for (const each of api.store.all(PERSISTENT_VOLUME_CLAIM)) this.#provision(each as Claim);
      for (const job of dueJobs(api, time, "restore-copy")) endJob(api, time, job, this.#run(job));
      time.after(EVERY_MS, pass);
    };
    pass();
  }

  #sync(snapshot: VolumeSnapshot): void {
    const { api, time, world } = this.#sandbox;
    const { name, uid = "", creationTimestamp = "" } = snapshot.metadata;
    const { source, volumeSnapshotClassName } = snapshot.spec;
    const set = (status: NonNullable<VolumeSnapshot["status"]>): void =>
      api.setStatus(VOLUME_SNAPSHOT, { namespace: NAMESPACE, name }, status);
    if (snapshot.status?.readyToUse === true) return;
    if (this.onlyClass !== null && volumeSnapshotClassName !== this.onlyClass)
      return set({
        readyToUse: false,
        error: { message: `there is no VolumeSnapshotClass ${volumeSnapshotClassName ?? ""}` },
      });
    const taken = this.#taken.get(uid);
    if (taken === undefined) {
      if (time.wall() < Date.parse(creationTimestamp) + this.takingMs) return;
      const ref = { namespace: NAMESPACE, name: source.persistentVolumeClaimName ?? "" };
      const claim = api.store.get(PERSISTENT_VOLUME_CLAIM, ref);
      const disk = world.disks.get(claim?.metadata.uid ?? "");
      if (disk === undefined)
        return set({ readyToUse: false, error: { message: `there is no claim ${ref.name}` } });
      // A member that has answered a linearizable read has everything up to it on disk.
      const process = [...world.processes.values()].find(
        ({ claimUid }) => claimUid === claim?.metadata.uid,
      );
      const index = Math.max(disk.index, process?.readAt ?? 0);
      this.#taken.set(uid, { disk: { ...structuredClone(disk), index }, at: time.wall() });
      return set({ readyToUse: false, creationTime: new Date(time.wall()).toISOString() });
    }
    const creationTime = new Date(taken.at).toISOString();
    if (time.wall() >= taken.at + this.copyingMs)
      set({ readyToUse: true, creationTime, restoreSize: "8Gi" });
    else if (this.pollError !== null)
      set({ readyToUse: false, creationTime, error: { message: this.pollError } });
  }

  #provision({ metadata, spec }: Claim): void {
    const { api, world } = this.#sandbox;
    const { uid = "" } = metadata;
    if (spec?.dataSource?.kind !== "VolumeSnapshot" || world.disks.has(uid)) return;
    const ref = { namespace: NAMESPACE, name: spec.dataSource.name };
    const taken = this.#taken.get(api.store.get(VOLUME_SNAPSHOT, ref)?.metadata.uid ?? "");
    if (taken !== undefined) world.disks.set(uid, structuredClone(taken.disk));
  }

  /** Null if the pod was killed before it reported. */
  #run(job: Job): TransferResult | null {
    const { api, world, restores } = this.#sandbox;
    const ref = { namespace: NAMESPACE, name: `data-${flagOf(job, "member")}` };
    const disk = world.disks.get(api.store.get(PERSISTENT_VOLUME_CLAIM, ref)?.metadata.uid ?? "");
    const lineage = world.lineages.get(disk?.identity?.clusterId.toString(16) ?? "");
    if (disk === undefined || lineage === undefined)
      return { kind: "failure", reason: "NotFound", message: "the volume has no data" };
    const writes = writesOf(lineage.entries.slice(0, disk.index));
    const result = restores.renew(job, { writes, password: world.rootPassword });
    if (this.kills === 0) return result;
    this.kills--;
    return null;
  }
}
