/** The last step of every restore, which decides what the new cluster forgets of the old one. Sources only supply the data. */
import type { Member } from "../../../src/state-machine/members.ts";
import type { UnindexedState } from "../../../src/state-machine/unindexed.ts";
import type { Raise } from "./raise.ts";

/** What a source knows about its data beyond what the store says. */
export interface OldCluster {
  /** The revision to which a bump is added. As in etcd, that is 0 for a snapshot without keys, whose store is at 1. */
  readonly revision: number;
  /** The new cluster begins in the term after this one. */
  readonly term: number;
  /**
   * State that the new cluster would otherwise forget. A snapshot keeps the alarms of its members, as in etcd. With --follow, it
   * has none, and keeps its position in the followed cluster instead.
   */
  readonly keeps: "nothing" | "memberAlarms" | "following";
}

export interface NewCluster {
  readonly members: readonly Member[];
  readonly raise: Raise | null;
}

/** Makes the data that of a new cluster, as if by one more log entry. */
export function beginNewCluster(
  state: UnindexedState,
  old: OldCluster,
  { members, raise }: NewCluster,
): void {
  const { buffer, alarms, versions } = state;
  if (raise !== null)
    state.raiseTo(Math.max(old.revision + raise.bump, raise.minRevision ?? 0, state.revision + 1));
  if (versions.downgrade.enabled) versions.setDowngrade({ enabled: false, targetVersion: "" });
  if (old.keeps !== "following") state.following.forget();
  if (old.keeps !== "memberAlarms") alarms.keepOnly(new Set());
  alarms.thaw();
  state.members.keepOnly(members);
  buffer.seal(buffer.appliedIndex + 1, old.term + 1);
}
