/**
 * Plans the operation RepairCorruption, which handles the alarm CORRUPT. The alarm may name the wrong member, so the operation
 * waits for a comparison of all members (`comparison.ts`), which has one of three results:
 *
 * - All members agree. The alarms are cleared.
 * - A majority of witnesses outvotes some members. These are fenced, and then the alarms are cleared, so that the others take
 *   writes again. Their claims stay until a person decides.
 * - There is no such majority. The repair fails, and the alarms stay.
 *
 * Its steps are Choose, until all members answer and a revision can be chosen, then Compare, and Acquit, which clears the alarms.
 */
import { type Action, wait } from "../../model/action.ts";
import { hasTrait } from "../../../api/operations.ts";
import { isReplacementManual } from "../../model/safe-copies.ts";
import { begin, finish, proceed } from "../../model/step.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import { doubtOf } from "../../model/doubts.ts";
import type { Operation } from "../../model/journal.ts";
import type { Exit } from "../../model/exit.ts";
import { awaitFenceOfOutvoted } from "../membership/fencing.ts";
import { comparisonOfRepair, corruptAlarms } from "./comparison.ts";
import { planReplacementStart } from "./member-repair.ts";

/** The delay before a comparison that found no majority is repeated, if the members have not changed. */
const RETRY_MS = 600_000;

export function planCorruptionRepairStart(view: ClusterView): Action | null {
  if (corruptAlarms(view).length === 0) return null;
  if (isReplacementManual(view)) return null;
  if (planReplacementStart(view) !== null || recentlyFoundNoMajority(view)) return null;
  return begin(view, { type: "RepairCorruption", step: "Choose", revision: null });
}

/** Whether a recent comparison found no majority, and the members have not changed since. Then the administrator must decide. */
function recentlyFoundNoMajority({ journal: { history }, observed }: ClusterView): boolean {
  // This history is the journal's list of finished operations.
  const at = history.findLastIndex(({ type }) => type === "RepairCorruption");
  const lastRepair = history[at];
  if (lastRepair?.outcome !== "Failed") return false;
  const laterOperations = history.slice(at + 1);
  const haveMembersChanged = laterOperations.some(
    (each) => each.outcome === "Done" && hasTrait(each, "changesMembers"),
  );
  return !haveMembersChanged && observed.now - Date.parse(lastRepair.finishedAt) < RETRY_MS;
}

export function planCorruptionRepairStep(
  view: ClusterView,
  operation: Operation<"RepairCorruption">,
): Action {
  const { divergentId = null } = operation;
  const during = (step: string, action: Action): Action =>
    operation.step === step ? action : proceed(view, operation, { step });
  const { alarms, hashes } = view.observed;
  if (!alarms.known) return wait("AwaitAlarms", "the alarms cannot be read");
  const [alarm] = corruptAlarms(view);
  const comparison = comparisonOfRepair(view);
  if (comparison === null) {
    if (alarm === undefined && divergentId === null)
      return finish(view, "Done", "the alarm CORRUPT has been cleared");
    if (planReplacementStart(view) !== null)
      return finish(view, "Abandoned", "a member that has lost its data must be replaced first");
    const why = hashes?.known === false ? hashes.why : "the member list cannot be read";
    const isSilent =
      view.memberList === null ||
      view.slots.some(({ member, state }) => member !== null && state === null);
    const message = `the members cannot be compared yet: ${why}`;
    return isSilent
      ? wait("AwaitMembers", message)
      : during("Compare", wait("AwaitHashes", message));
  }
  const { mismatch } = comparison;
  if (mismatch?.outvoted.length === 0)
    return finish(view, "Failed", "the members have different data, and no side has a majority");
  const fenced = view.slots.filter((slot) => doubtOf(view, slot)?.isFenced === true);
  const fencing = awaitFenceOfOutvoted(view);
  if (fencing !== null) return fencing;
  if (alarm !== undefined) return during("Acquit", { kind: "disarm", alarm });
  const names = fenced.map(({ name }) => name).join(" and ");
  return finish(
    view,
    "Done",
    `all members have the same history${names === "" ? "" : `, except for ${names}`}`,
  );
}

/**
 * Returns what may interrupt the repair: any other work, because the alarm will start the repair again. But an earlier release
 * may have cleared the alarms already, and then only this operation knows that a member differs.
 */
export function exitOfCorruptionRepair(
  _view: ClusterView,
  { divergentId = null }: Operation<"RepairCorruption">,
): Exit {
  return { yieldsTo: divergentId === null ? "otherWork" : "outage" };
}
