/** Keeps the journal's list of data that is set aside (../../model/set-aside.ts) up to date, and says how to use that data. */
import { copySpaceBytes, shortageOf } from "../../../../src/backup/transfer/space.ts";
import { timeText } from "../../../../src/base/time-text.ts";
import { previousDirPrefix } from "../../../../src/process/restore-dir.ts";
import { SET_ASIDE_MAX } from "../../../api/schema/cluster-status.ts";
import { isSameJson } from "../../../base/json.ts";
import type { Action } from "../../model/action.ts";
import { type ClusterView, slotOf } from "../../model/cluster-view.ts";
import type { SetAsideCopy } from "../../model/findings.ts";
import type { Journal, Operation } from "../../model/journal.ts";
import { claimName } from "../../model/names.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { SEED_PREFIX, setAsideCopies } from "../../model/set-aside.ts";
import { write } from "../../model/step.ts";
import { MEMBER_DIR } from "../../objects/layout.ts";
import { firstMemberOf } from "./restore-cancel.ts";

export function planSetAsideRecord(view: ClusterView): Action | null {
  const { journal } = view;
  const known = setAsideCopies(view);
  const reported = slotOf(view, firstMemberOf(view))?.state?.disk?.setAside;
  const copies =
    reported === undefined
      ? known
      : [
          ...known.filter(({ id }) => reported.some((each) => each.id === id)),
          ...reported
            .filter(({ id }) => !known.some((each) => each.id === id))
            .map(({ id, bytes }) => ({ id, bytes, isFromSeed: id.startsWith(SEED_PREFIX) })),
        ];
  const changes = recordOf(view, copies);
  return isSameJson(changes.setAside ?? null, journal.setAside ?? null)
    ? null
    : write(view, changes);
}

/** Returns the changes to the journal for a restore that has set `bytes` of previous data aside. */
export function withPreviousData(
  view: ClusterView,
  { nonce: id, source, previousRevision: revision }: Operation<"Restore">,
  bytes: number,
): Partial<Journal> {
  const others = setAsideCopies(view).filter((each) => each.id !== id);
  const isFromSeed = source.followed !== undefined;
  const time = timeText(view.observed.now);
  const copy = { id, bytes, isFromSeed, time, ...(revision === undefined ? {} : { revision }) };
  return bytes === 0 ? {} : recordOf(view, [...others, copy]);
}

/** If there are too many copies, those of seeds stay in the list, because they keep the claim from being deleted. */
function recordOf(
  { observed }: ClusterView,
  all: readonly SetAsideCopy[],
): Pick<Journal, "setAside"> {
  const claimUid = observed.claims.get(claimName(observed.cluster.metadata.name, 0))?.metadata.uid;
  const copies = all
    .toSorted((a, b) => Number(b.isFromSeed) - Number(a.isFromSeed))
    .slice(0, SET_ASIDE_MAX);
  return {
    setAside: claimUid === undefined || copies.length === 0 ? undefined : { claimUid, copies },
  };
}

/** Returns why this copy cannot be restored, or null if it can. No Job can check that while the member has the volume. */
export function whyNotRestorable(view: ClusterView, id: string): string | null {
  const copy = setAsideCopies(view).find((each) => each.id === id);
  if (copy === undefined) return `status.setAside has no entry with the ID ${id}`;
  const freeBytes = slotOf(view, firstMemberOf(view))?.state?.disk?.size?.freeBytes;
  return shortageOf(freeBytes ?? Infinity, copySpaceBytes(copy.bytes));
}

export function setAsidePath(id: string): string {
  return previousDirPrefix(MEMBER_DIR) + id;
}

/** Returns the command that deletes a copy. */
export function deletionCommand(view: ClusterView, id: string): string {
  const { namespace = "" } = view.observed.cluster.metadata;
  return REMEDIES.deleteSetAside(firstMemberOf(view), namespace, setAsidePath(id));
}
