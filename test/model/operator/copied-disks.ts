/** What members make of disks that are copies. */
import { findOriginalNamespace } from "../../../node/server/boot/copied-disk.ts";
import { forgottenDataError } from "../../../node/replica/disk-identity/forgotten.ts";
import { type BootFile, OTHER_HISTORY } from "../../../src/api/boot.ts";
import { type Disk, idOf } from "./consensus.ts";
import type { Process, World } from "./world.ts";

/** The peer URLs of the other members, as this process has them on its disk. */
export function peersOf(world: World, { pod, claimUid }: Process): string[] {
  const disk = world.disks.get(claimUid);
  const lineage = world.lineageOf(pod);
  if (disk === undefined || lineage === null) return [];
  const applied = lineage.seatsAt(disk.index);
  // A joining member gets the current membership before its first log entry.
  const seats = applied.some(({ id }) => id === idOf(disk)) ? applied : lineage.seats;
  return seats.flatMap(({ id, url }) => (id === idOf(disk) ? [] : [url]));
}

/** The namespace from which the member finds that it was copied; null if it does not. */
export function copyOf(world: World, process: Process): string | null {
  if (!world.noticesCopies) return null;
  const hosts = `10.0.0.1 ${new URL(process.url).hostname}`;
  const advertised = process.spoken.advertisedUrl;
  return findOriginalNamespace({ advertised, peers: peersOf(world, process), hosts });
}

/** The last log line of a refused member of an earlier release; null if it starts. A ticket is used before that check. */
export function refusalOf(disk: Disk | undefined, file: () => BootFile): string | null {
  if (disk?.isNewerCopy === true) return `quorate: ${OTHER_HISTORY}`;
  if (disk?.isOlderCopy !== true) return null;
  if (file().ticket?.mode !== "forceNew") return `quorate: ${forgottenDataError(1n).message}`;
  disk.isOlderCopy = false;
  return null;
}
