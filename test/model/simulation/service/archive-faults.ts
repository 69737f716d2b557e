/** What may go wrong with an archiver and its store. */
import { BUCKET_DELAY_MS, type Bucket } from "../machines/bucket.ts";
import { pick } from "../../../support/random.ts";
import type { Archiver } from "./archiver.ts";
import type { FaultContext, Kind } from "./fault-kinds.ts";

const HOUR_MS = 3_600_000;
const JUMPS_MS = [2 * HOUR_MS, 8 * 24 * HOUR_MS, 8 * 24 * HOUR_MS, -8 * 24 * HOUR_MS];

export const DAMAGED = "archived object damaged";

export interface ArchiveFaultTarget {
  readonly archiver: Archiver;
  /** Runs beside the first one at times, as when a pod is replaced. */
  readonly second: Archiver;
  readonly bucket: Bucket;
  /** Starts an archiver, unless it runs. */
  readonly start: (archiver: Archiver) => void;
  readonly mayDamage: boolean;
}

/** All kinds of faults, by name. */
export function archiveFaultKinds(
  { archiver, second, bucket, start, mayDamage }: ArchiveFaultTarget,
  { target, random }: FaultContext,
): Readonly<Record<string, Kind>> {
  const { machine } = archiver;
  // If both are wrong in the same way, nothing tells that the time has not passed.
  const [owner, clock] = random.chance(0.75) ? ["archiver", machine] : ["store", bucket];
  const lasting = (every: number, lasts: number, set: (isOn: boolean) => void): Kind => ({
    every,
    lasts,
    begin: () => {
      set(true);
      return () => set(false);
    },
  });
  return {
    "archiver killed": lasting(6_000, 1_000, (isOn) => {
      if (isOn) archiver.kill(random.chance(0.7));
      else start(archiver);
    }),
    "second archiver": lasting(10_000, 4_000, (isOn) => {
      if (isOn) start(second);
      else second.kill(true);
    }),
    "archiver stopped": lasting(10_000, 2_000, (isOn) => machine.setStopped(isOn)),
    "archiver cut off": {
      every: 8_000,
      lasts: 3_000,
      begin: (members) => {
        const apart = members.filter(() => random.chance(0.6));
        const cut = (isCut: boolean): void => {
          for (const { address } of apart)
            target.world.network.cut(machine.address, address, isCut);
        };
        cut(true);
        return () => cut(false);
      },
    },
    [`${owner}'s clock jumps`]: {
      ...lasting(6_000, 15_000, (isOn) => {
        clock.wallOffsetMs = isOn ? pick(random, JUMPS_MS) : 0;
        archiver.onLog(`the ${owner}'s clock is ${clock.wallOffsetMs / HOUR_MS} hours ahead`);
      }),
      share: 0.5,
    },
    "store fails requests": lasting(8_000, 2_000, (isOn) => {
      bucket.failureShare = isOn ? pick(random, [0.05, 0.3, 1]) : 0;
    }),
    "store loses replies": lasting(8_000, 2_000, (isOn) => {
      bucket.lossShare = isOn ? pick(random, [0.05, 0.3, 1]) : 0;
    }),
    [DAMAGED]: {
      every: 8_000,
      // After damage, few promises are left to check.
      share: 0.15,
      lasts: 0,
      begin: () => (mayDamage && bucket.flipBit() ? () => {} : null),
    },
    "store slow": lasting(8_000, 2_000, (isOn) => {
      bucket.delayMs = isOn ? pick(random, [50, 500]) : BUCKET_DELAY_MS;
    }),
  };
}
