/**
 * Keeps the members, and the data on their disks, at most one minor version apart. For each member, the journal's `versionsLeft`
 * lists the earlier versions that may have been the last to write its disk. The pinned version is the version that the journal
 * has for the pod template.
 */
import type { Action } from "../model/action.ts";
import type { Journal } from "../model/journal.ts";
import { write } from "../model/step.ts";
import type { MemberSlot, ClusterView } from "../model/cluster-view.ts";

export function majorMinorOf(version: string): readonly [number, number] {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return [major, minor];
}

export function minorOf(version: string): number {
  return majorMinorOf(version)[1];
}

/** Whether `to` is too new to follow `from` directly. */
export function skipsMinor(from: string, to: string): boolean {
  const [oldMajor, oldMinor] = majorMinorOf(from);
  const [major, minor] = majorMinorOf(to);
  return major === oldMajor && minor > oldMinor + 1;
}

/**
 * Returns why the version `wanted` cannot be accepted yet, or null if it can. Until a rollout is complete, a disk may still be
 * two minor versions away from `wanted`.
 */
export function refuseVersionSkew(view: ClusterView, wanted: string): string | null {
  const { journal, slots } = view;
  const left = journal.versionsLeft ?? {};
  for (const { name } of slots) {
    const far = left[name]?.find((version) => Math.abs(minorOf(wanted) - minorOf(version)) > 1);
    if (far !== undefined)
      return `spec.version ${wanted} skips a minor version for ${name}, which may still run ${far}. The new version is accepted when every member runs ${journal.pinned.version}`;
  }
  return null;
}

/** When the pinned minor version changes, records which older versions may have written each member's disk. */
export function olderVersionsOnDisk(
  view: ClusterView,
  next: string,
): Pick<Journal, "versionsLeft"> {
  const { pinned, versionsLeft = {} } = view.journal;
  if (minorOf(next) === minorOf(pinned.version)) return {};
  const left = view.slots.map(({ name }): [string, readonly string[]] => [
    name,
    [...new Set([...(versionsLeft[name] ?? []), pinned.version])],
  ]);
  return { versionsLeft: Object.fromEntries(left) };
}

/** Removes the entries in `versionsLeft` of members that run the pinned minor version. They have no data of older versions. */
export function planUpgradedMembers(view: ClusterView): Action | null {
  const left = Object.entries(view.journal.versionsLeft ?? {});
  const arrived = new Set(view.slots.filter((each) => hasArrived(view, each)).map(nameOf));
  const rest = left.filter(([name]) => !arrived.has(name));
  if (rest.length === left.length) return null;
  return write(view, { versionsLeft: Object.fromEntries(rest) });
}

/** Whether the member has the pinned minor version, and either runs with its data or has an empty disk. */
function hasArrived({ journal }: ClusterView, { boot }: MemberSlot): boolean {
  if (boot === null || minorOf(boot.version) !== minorOf(journal.pinned.version)) return false;
  return boot.phase === "Running" || (boot.phase === "AwaitingTicket" && boot.memberId === null);
}

function nameOf({ name }: MemberSlot): string {
  return name;
}
