/**
 * Converts between Raft's messages and the protobuf messages of the peer protocol. The wire format has no sender or receiver.
 * They come from the connection's handshake, so that a message cannot claim to be from another member.
 */
import type { RaftMessage, RaftMessageKind } from "../../../src/api/gen/peer.ts";
import type { Message } from "../../../src/raft/message.ts";
import { EntryKind, makeEntry } from "../../../src/raft/types.ts";
import type { Index, MemberId, Term } from "../../../src/raft/types.ts";

export function toWire(message: Message): RaftMessage {
  return { term: message.term, kind: toWireKind(message) };
}

function toWireKind(message: Message): RaftMessageKind {
  switch (message.kind) {
    case "append":
    case "heartbeat":
    case "heartbeatReply":
    case "readIndex":
    case "readIndexReply":
    case "propose":
    case "transfer":
    case "appendReply":
      // The fields have the same names. The encoder ignores the others.
      return { kind: message.kind, value: message } as RaftMessageKind;
    case "vote":
    case "preVote":
      return { kind: message.kind, value: message };
    case "voteReply":
    case "preVoteReply":
      return { kind: message.kind, value: message };
    case "snapshot":
      return { kind: "snapshot", value: { mark: message.position } };
    case "timeoutNow":
      return { kind: "timeoutNow", value: {} };
  }
}

/**
 * Returns null for a message of an unknown kind: it is dropped, as if the network had lost it. Entries are views of the decoded
 * bytes, which must not change afterwards.
 */
export function fromWire(wire: RaftMessage, from: MemberId, to: MemberId): Message | null {
  // `kind` is a protobuf oneof: `kind.kind` names the case that is set, and `kind.value` has its fields.
  const { kind } = wire;
  if (kind === null) return null;
  const term = wire.term as Term;
  switch (kind.kind) {
    case "append":
      return {
        kind: "append",
        from,
        to,
        term,
        previousIndex: kind.value.previousIndex as Index,
        previousTerm: kind.value.previousTerm as Term,
        entries: kind.value.entries.map((entry) =>
          makeEntry(entry.term as Term, entry.index as Index, toEntryKind(entry.kind), entry.data),
        ),
        commit: kind.value.commit as Index,
        quiet: kind.value.quiet,
      };
    case "propose":
      return {
        kind: "propose",
        from,
        to,
        term,
        entries: kind.value.entries.map((each) => ({
          kind: toEntryKind(each.kind),
          data: each.data,
        })),
      };
    case "appendReply":
      return {
        kind: "appendReply",
        from,
        to,
        term,
        index: kind.value.index as Index,
        rejected: kind.value.rejected,
        hintIndex: kind.value.hintIndex as Index,
        hintTerm: kind.value.hintTerm as Term,
      };
    case "snapshot":
      return null; // Snapshots have a stream of their own.
    case "vote":
    case "preVote":
      return {
        kind: kind.kind,
        from,
        to,
        term,
        lastIndex: kind.value.lastIndex as Index,
        lastTerm: kind.value.lastTerm as Term,
        transfer: kind.value.transfer,
      };
    case "voteReply":
    case "preVoteReply":
      return { kind: kind.kind, from, to, term, rejected: kind.value.rejected };
    default:
      return fromWireRemaining(kind, from, to, term);
  }
}

/** The kinds of messages that `fromWire` does not convert itself. */
type RemainingKind = Exclude<
  RaftMessageKind["kind"],
  | "append"
  | "propose"
  | "appendReply"
  | "snapshot"
  | "vote"
  | "preVote"
  | "voteReply"
  | "preVoteReply"
>;

function fromWireRemaining(
  kind: Extract<RaftMessageKind, { kind: RemainingKind }>,
  from: MemberId,
  to: MemberId,
  term: Term,
): Message {
  switch (kind.kind) {
    case "heartbeat":
      return {
        kind: "heartbeat",
        from,
        to,
        term,
        commit: kind.value.commit as Index,
        context: kind.value.context,
      };
    case "heartbeatReply":
      return { kind: "heartbeatReply", from, to, term, context: kind.value.context };
    case "readIndex":
      return { kind: "readIndex", from, to, term, request: kind.value.request };
    case "readIndexReply":
      return {
        kind: "readIndexReply",
        from,
        to,
        term,
        request: kind.value.request,
        index: kind.value.index as Index,
      };
    case "timeoutNow":
      return { kind: "timeoutNow", from, to, term };
    case "transfer":
      return { kind: "transfer", from, to, term, target: kind.value.target as MemberId };
  }
}

function toEntryKind(kind: number): EntryKind {
  return kind === EntryKind.membership ? EntryKind.membership : EntryKind.normal;
}
