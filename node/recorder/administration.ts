/**
 * Logs and records who changed the members or compacted the history. Every member does so when it applies the entry, so the
 * record survives the loss of the member that received the call.
 */
import type { EventCauses } from "../../src/api/event-kinds.ts";
import { type Command, MembershipChangeKind } from "../../src/api/gen/command.ts";
import { assertDefined } from "../../src/base/assert.ts";
import type { MemberId } from "../../src/raft/types.ts";
import type { Replica } from "../replica/consensus/replica.ts";
import type { EventRecord } from "./event-record.ts";

/** For each kind of change, the cause of its event, and the command of `quorate ctl` that makes it. */
const MEMBER_CHANGES: ReadonlyMap<number, readonly [EventCauses["memberChanged"], string]> =
  new Map([
    [MembershipChangeKind.addVoter, ["added", "member add"]],
    [MembershipChangeKind.addLearner, ["addedAsLearner", "member add --learner"]],
    [MembershipChangeKind.promote, ["promoted", "member promote"]],
    [MembershipChangeKind.remove, ["removed", "member remove"]],
    [MembershipChangeKind.update, ["updated", "member update"]],
  ]);

/**
 * `isReplay` tells whether the member may have applied the command before its start. The line in the log is then marked, and no
 * event is recorded, because its time would be wrong.
 */
export function recordAdministration(
  { identity, links, logger, machine }: Replica,
  events: EventRecord,
  { kind, own, ...command }: Command,
  isReplay: boolean,
): void {
  const { user, address } = command.caller ?? { user: command.user, address: "" };
  const origin = {
    caller: user,
    callerAddress: address,
    index: machine.appliedIndex,
    ...(isReplay && { replayed: true }),
  };
  // A member's own compactions are the automatic ones.
  if (kind?.kind === "compaction" && !own) {
    const { revision } = kind.value;
    logger.info({ revision, ...origin }, "a client compacted the history");
    if (isReplay) return;
    const episode = events.episode({ kind: "compacted", cause: "", user, address });
    episode.count++;
    episode.revision = revision;
  } else if (kind?.kind === "membership") {
    const { id: peer = 0n, peerUrls = [] } = kind.value.member ?? {};
    const [usualCause, change] = assertDefined(
      MEMBER_CHANGES.get(kind.value.kind),
      "the change has succeeded",
    );
    logger.info(
      { change, member: peer, ...(peerUrls.length > 0 && { peerUrls }), ...origin },
      "changed members",
    );
    const wasDown =
      usualCause === "removed" &&
      peer !== identity.memberId &&
      links.activeSinceMs(peer as MemberId) === null;
    const cause = wasDown ? "removedWhileDown" : usualCause;
    if (!isReplay) events.add({ kind: "memberChanged", cause, peer, user, address });
  }
}
