/**
 * Fences a member at a user's request, or because its data differs from the majority's. The member stops serving, while the pod,
 * the volume, and the files stay for inspection.
 *
 * The operator does this by setting `fencedByUser` in the member's boot file. If the member is replaced, it gets a new boot file
 * without the field.
 */
import { hasTrait } from "../../../api/operations.ts";
import { type Action, type Wait, wait } from "../../model/action.ts";
import { doubtOf } from "../../model/doubts.ts";
import { withBootFile } from "../../model/journal.ts";
import { write } from "../../model/step.ts";
import {
  type ClusterView,
  bootFileOf,
  canRestart,
  isFencedByUser,
  slotOf,
} from "../../model/cluster-view.ts";

/**
 * Annotation of the cluster: the fenced members, separated by commas. It is an annotation because GitOps tools leave unknown
 * annotations alone.
 */
export const FENCE_ANNOTATION = "quorate.io/fenced-members";

export function fencedMembers(annotations: Readonly<Record<string, string>> = {}): string[] {
  const names = (annotations[FENCE_ANNOTATION] ?? "").split(",").map((name) => name.trim());
  return [...new Set(names)].filter((name) => name !== "");
}

/**
 * Fences the next member that the annotation names. Called only between operations, since those restart and remove members
 * themselves.
 */
export function planFencing(view: ClusterView): Action | null {
  const name = membersToFence(view).find((each) => reasonNotToFence(view, each) === null);
  return name === undefined ? null : fenceMember(view, name);
}

/**
 * Fences a member that was outvoted, also during an operation. The majority that has outvoted it is a quorum. The fence does not
 * wait if one of that majority has failed since, because the outvoted member may lead, and would send its data to that member.
 */
export function planFencingOfOutvoted(view: ClusterView): Action | null {
  // A recovery may continue with this member's data.
  if (hasTrait(view.journal.operation, "discardsDisks")) return null;
  const name = outvotedMembers(view).find((each) => !isFencedByUser(view.journal, each));
  return name === undefined ? null : fenceMember(view, name);
}

/** Returns a wait while an outvoted member has yet to notice its fence. Until then, it may lead, and send its data to others. */
export function awaitFenceOfOutvoted(view: ClusterView): Wait | null {
  const serving = view.slots.find(
    (slot) => slot.member !== null && slot.state !== null && doubtOf(view, slot)?.isFenced === true,
  );
  return serving === undefined
    ? null
    : wait(
        "AwaitMembers",
        `${serving.name} differs from the majority, and has not stopped serving yet`,
      );
}

/** Without a member list, a member that is fenced already still counts. */
function outvotedMembers(view: ClusterView): string[] {
  return view.slots
    .filter((slot) => doubtOf(view, slot)?.isFenced === true)
    .filter(({ member, name }) => member !== null || isFencedByUser(view.journal, name))
    .map(({ name }) => name);
}

function fenceMember(view: ClusterView, name: string): Action {
  const file = { ...bootFileOf(view, name), fencedByUser: true } as const;
  return write(view, { boot: withBootFile(view.journal, name, file) });
}

/** Unfences a member that the annotation no longer names. Called during operations too, since one may wait for that member. */
export function planUnfencing(view: ClusterView): Action | null {
  const { journal, observed } = view;
  const wanted = new Set([
    ...fencedMembers(observed.cluster.metadata.annotations),
    ...outvotedMembers(view),
  ]);
  const name = Object.keys(journal.boot).find(
    (each) => isFencedByUser(journal, each) && !wanted.has(each),
  );
  if (name === undefined) return null;
  // Write the boot file without `fencedByUser`.
  const { ticket, fence } = bootFileOf(view, name);
  return write(view, { boot: withBootFile(journal, name, { ticket, fence }) });
}

/**
 * Explains why the requested members cannot be fenced. Returns null if all can, while an operation has to finish first, or while
 * the cluster is scaled to 0 pods.
 */
export function fenceRefusal(view: ClusterView): string | null {
  if (view.journal.operation !== null || view.journal.size === 0) return null;
  const refused = membersToFence(view).flatMap((name) => {
    const reason = reasonNotToFence(view, name);
    return reason === null ? [] : [`${cannotFence(name)}: ${reason}`];
  });
  return refused.length === 0 ? null : refused.join("; ");
}

/** Returns the beginning of the message that this member cannot be fenced. */
export function cannotFence(member: string): string {
  return `${member} cannot be fenced`;
}

/** Returns the members that the annotation names and that are not fenced yet. */
function membersToFence({ journal, observed }: ClusterView): string[] {
  return fencedMembers(observed.cluster.metadata.annotations).filter(
    (name) => !isFencedByUser(journal, name),
  );
}

function reasonNotToFence(view: ClusterView, name: string): string | null {
  if (view.memberList === null) return "the operator cannot read the member list";
  const slot = slotOf(view, name);
  if (slot?.member == null) return "it is not a member";
  if (slot.member.isLearner) return "it has not joined yet";
  // `canRestart` exempts clusters with fewer than three voters, although they have no quorum without this member.
  const keepsQuorum = view.voters.length >= 3 && canRestart(view, slot);
  return keepsQuorum ? null : "too few of the other members are healthy for a quorum";
}
