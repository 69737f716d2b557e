/** Members with disks that can become slow while they run. */
import { rmSync, writeFileSync } from "node:fs";
import type { Cluster, Member } from "../support/cluster.ts";
import { withMembers } from "../support/members.ts";

const PRELOAD = new URL("../support/slow-disk-preload.ts", import.meta.url);

/** Like `withMembers`, for members that `slowDisk` can delay. */
export async function withSlowableMembers(
  members: number,
  flags: readonly string[],
  body: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const before = process.env["NODE_OPTIONS"];
  process.env["NODE_OPTIONS"] = `${before ?? ""} --import=${PRELOAD.href}`;
  try {
    await withMembers(members, flags, body);
  } finally {
    if (before === undefined) delete process.env["NODE_OPTIONS"];
    else process.env["NODE_OPTIONS"] = before;
  }
}

/** Delays each further write of the member's log by `ms`. 0 ends the delay, also that of a write that hangs forever. */
export function slowDisk(member: Member, ms: number | "forever"): void {
  const file = `${member.dataDir}.slow`;
  if (ms === 0) rmSync(file, { force: true });
  else writeFileSync(file, String(ms));
}
