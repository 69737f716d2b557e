/** The last step of every restore, which decides what the new cluster forgets of the old one. Sources only supply the data. */
import type { Member } from "../../../src/state-machine/members.ts";
import type { StateMachine } from "../../../src/state-machine/state-machine.ts";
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
  machine: StateMachine,
  old: OldCluster,
  { members, raise }: NewCluster,
): void {
  const { store, alarms, versions } = machine;
  if (raise !== null) {
    const revision = Math.max(
      old.revision + raise.bump,
      raise.minRevision ?? 0,
      store.revision + 1,
    );
    store.raise(revision - store.revision);
  }
  if (versions.downgrade.enabled) versions.setDowngrade({ enabled: false, targetVersion: "" });
  if (old.keeps !== "following") machine.following.forget();
  if (old.keeps !== "memberAlarms") alarms.keepOnly(new Set());
  alarms.thaw();
  machine.members.keepOnly(members);
  machine.buffer.seal(machine.appliedIndex + 1, old.term + 1);
}
