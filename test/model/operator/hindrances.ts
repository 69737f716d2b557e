/** What hinders the calls of clients, besides alarms and lost members: full disks, prefix limits, and slow disks. */
import { FULL_BELOW, workBytes } from "../../../src/api/disk-room.ts";
import type { Claim, Pod } from "../../../operator/cluster/model/kube-types.ts";
import { CONTAINER } from "../../../operator/cluster/model/names.ts";
import { argumentsOf } from "../../../operator/cluster/model/transport.ts";
import { capacityOf } from "../../../operator/cluster/model/volumes.ts";
import { PERSISTENT_VOLUME_CLAIM } from "../../../operator/kube/resources.ts";
import type { DiskState, ReachedLimit } from "../../../operator/members/port.ts";
import type { Process, World } from "./world.ts";

/** The size of any data that is set aside. */
export const SET_ASIDE_BYTES: number = 2 ** 30;

export class Hindrances {
  /** The size of other files on each volume, by the UID of its claim. */
  readonly otherBytes: Map<string, number> = new Map();
  /** The size of the keys under each prefix. */
  readonly prefixBytes: Map<string, number> = new Map();
  /** UIDs of claims with slow volumes. */
  readonly slow: Set<string> = new Set();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Another file takes all of the pod's volume but `freeBytes`. */
  fillDisk(pod: string, freeBytes = 0): void {
    const process = this.#world.processes.get(pod);
    if (process !== undefined)
      this.otherBytes.set(process.claimUid, this.#capacityOf(process) - freeBytes);
  }

  slowDown(pod: string): void {
    const process = this.#world.processes.get(pod);
    if (process !== undefined) this.slow.add(process.claimUid);
  }

  /** Only other files and data that is set aside take space on a modeled disk. */
  diskOf(process: Process): Omit<DiskState, "quotaUsedBytes"> {
    const otherBytes = this.otherBytes.get(process.claimUid);
    const copies = this.#world.disks.get(process.claimUid)?.setAside?.size;
    if (otherBytes === undefined && copies === undefined) return { isFull: false, size: null };
    const totalBytes = this.#capacityOf(process);
    const freeBytes = Math.max(0, totalBytes - (otherBytes ?? 0) - (copies ?? 0) * SET_ASIDE_BYTES);
    return { isFull: freeBytes < FULL_BELOW * workBytes(0), size: { freeBytes, totalBytes } };
  }

  reachedLimitsOf({ prefixLimits }: Process): ReachedLimit[] {
    return prefixLimits.filter(
      ({ prefix, limitBytes }) => (this.prefixBytes.get(prefix) ?? 0) >= limitBytes,
    );
  }

  /** A member is impaired only while the other voters are a quorum without it. */
  isImpaired({ pod, claimUid }: Process): boolean {
    if (!this.slow.has(claimUid)) return false;
    const world = this.#world;
    const lineage = world.lineageOf(pod);
    if (lineage?.leader == null) return false;
    const voters = lineage.seats.filter(({ learner }) => !learner).map(({ name }) => name);
    const running = world.running(lineage).filter((each) => voters.includes(each.pod));
    const fast = running.filter(
      (each) => !this.slow.has(world.processes.get(each.pod)?.claimUid ?? ""),
    );
    return running.some((each) => each.pod === pod) && fast.length > voters.length / 2;
  }

  clear(): void {
    this.otherBytes.clear();
    this.prefixBytes.clear();
    this.slow.clear();
  }

  #capacityOf({ claimUid }: Process): number {
    const claims = this.#world.api.store.all(PERSISTENT_VOLUME_CLAIM) as Claim[];
    const claim = claims.find(({ metadata }) => metadata.uid === claimUid);
    return claim === undefined ? 0 : capacityOf(claim);
  }
}

/** The limits on the command line of a pod. */
export function prefixLimitsOf(pod: Pod): ReachedLimit[] {
  const flag = "--prefix-limits=";
  const argument = argumentsOf(pod, CONTAINER)?.find((each) => each.startsWith(flag));
  return (argument?.slice(flag.length).split(",") ?? []).map((item) => {
    const [prefix = "", size] = item.split("=");
    return { prefix, limitBytes: Number(size) };
  });
}
