/**
 * Keeps the members, and the data on their disks, at most one minor version apart.
 *
 * The pinned version is the version that the journal has for the pod template. The journal's `versionsLeft` lists, for each
 * member, the versions that the template has left behind, but that may still be the last to have written that member's disk.
 *
 * For example, when the pinned version changes from 0.5.0 to 0.6.0, 0.5.0 is listed for every member. A member's list is removed
 * once that member runs 0.6. While any list has 0.5.0, a spec that asks for 0.7.0 is not accepted.
 */
import type { Action } from "../../model/action.ts";
import type { Journal } from "../../model/journal.ts";
import { write } from "../../model/step.ts";
import type { MemberSlot, ClusterView } from "../../model/cluster-view.ts";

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
  const versionsByMember = journal.versionsLeft ?? {};
  for (const { name } of slots) {
    const tooDistant = versionsByMember[name]?.find(
      (version) => Math.abs(minorOf(wanted) - minorOf(version)) > 1,
    );
    if (tooDistant !== undefined)
      return `spec.version ${wanted} skips a minor version for ${name}, which may still run ${tooDistant}. The new version is accepted when every member runs ${journal.pinned.version}`;
  }
  return null;
}

/**
 * Returns the change of the journal for pinning the version `next`. If the minor version changes, the version that was pinned so
 * far is added to every member's list. Otherwise nothing changes.
 */
export function olderVersionsOnDisk(
  view: ClusterView,
  next: string,
): Pick<Journal, "versionsLeft"> {
  const { pinned, versionsLeft = {} } = view.journal;
  if (minorOf(next) === minorOf(pinned.version)) return {};
  const entries = view.slots.map(({ name }): [string, readonly string[]] => [
    name,
    [...new Set([...(versionsLeft[name] ?? []), pinned.version])],
  ]);
  return { versionsLeft: Object.fromEntries(entries) };
}

/** Removes the entries in `versionsLeft` of members that run the pinned minor version. They have no data of older versions. */
export function planUpgradedMembers(view: ClusterView): Action | null {
  const entries = Object.entries(view.journal.versionsLeft ?? {});
  const upgraded = new Set(view.slots.filter((each) => isUpgraded(view, each)).map(nameOf));
  const remaining = entries.filter(([name]) => !upgraded.has(name));
  if (remaining.length === entries.length) return null;
  return write(view, { versionsLeft: Object.fromEntries(remaining) });
}

/**
 * Whether the member has the pinned minor version, and either runs with its data or has an empty disk. `boot` is the member's own
 * report of its version and phase, or null if it did not answer.
 */
function isUpgraded({ journal }: ClusterView, { boot }: MemberSlot): boolean {
  if (boot === null || minorOf(boot.version) !== minorOf(journal.pinned.version)) return false;
  const hasEmptyDisk = boot.phase === "AwaitingTicket" && boot.memberId === null;
  return boot.phase === "Running" || hasEmptyDisk;
}

function nameOf({ name }: MemberSlot): string {
  return name;
}
