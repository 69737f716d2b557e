/**
 * Tracks how long each member has been unhealthy. The pod's readiness does not show that: a pod may be ready while the operator
 * cannot reach its member, and unready while the member serves.
 *
 * This is kept in memory only. An operator that has forgotten it waits once more before it regards a member as down.
 */
import { buildView } from "./cluster-view.ts";
import type { ObservedState } from "./observed-state.ts";

export class UnhealthyTimes {
  /** By member ID. */
  #ms: ReadonlyMap<string, number> = new Map();
  #observedAt = 0;

  /** Adds the times to what a reconcile has observed. */
  addTo(observed: ObservedState): ObservedState {
    const { journal, memberList, now } = observed;
    const passedMs = Math.max(0, now - this.#observedAt);
    this.#observedAt = now;
    // Without a quorum no member is healthy, which says nothing about any one of them.
    if (journal !== null && memberList.known) {
      const ids = buildView(observed, journal.document).slots.flatMap(({ member, isHealthy }) =>
        member === null || member.isLearner || isHealthy ? [] : [member.id],
      );
      const before = this.#ms;
      // A member that was not unhealthy before starts at 0.
      this.#ms = new Map(ids.map((id) => [id, (before.get(id) ?? -passedMs) + passedMs]));
    }
    return { ...observed, unhealthyMs: this.#ms };
  }
}
