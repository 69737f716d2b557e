import type { ResponseHeader } from "../../../src/api/gen/header.ts";
import type { Replica } from "../../replica/consensus/replica.ts";
import type { Answer } from "./write/proposal.ts";

/** The header of a response, for codecs that take it as a message. */
export function headerOf(replica: Replica, revision: number): ResponseHeader {
  return {
    clusterId: replica.identity.clusterId,
    memberId: replica.identity.memberId,
    revision,
    raftTerm: replica.header(revision).raftTerm,
  };
}

/** Returns an answer that replies with nothing but the header. */
export function answerWithHeader(
  encode: (response: { readonly header: ResponseHeader }) => Uint8Array,
): Answer {
  return (replica, call, reply) =>
    call.reply(encode({ header: headerOf(replica, reply.revision) }));
}
