/** Decides whether the disk has room for a snapshot from a peer, which arrives beside the store that it replaces. */
import { workBytes } from "../../../src/api/disk-room.ts";
import { size } from "../../../src/base/columns.ts";
import type { DataDir } from "./data-dir.ts";
import { lackOfRoom } from "./set-aside.ts";

/**
 * Returns the free space that a snapshot of `snapshotBytes` needs. Its rows arrive in order, so LevelDB rewrites none, and needs
 * only the work space of an empty store. More would turn away a snapshot that fits once the old store is deleted.
 */
export function roomForSnapshot(snapshotBytes: number): number {
  return snapshotBytes + workBytes(0);
}

/** Returns why a snapshot of `snapshotBytes` cannot fit, and what to do about it, or "" if it fits. */
export function refusalForRoom(dataDir: DataDir, snapshotBytes: number): string {
  const [needed, { free }] = [roomForSnapshot(snapshotBytes), dataDir.space.size];
  if (free >= needed) return "";
  return (
    lackOfRoom(dataDir, needed) ||
    `a snapshot needs about ${size(needed)}, but ${size(free)} is free: enlarge the disk, or free some space`
  );
}
