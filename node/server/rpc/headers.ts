import type { ResponseHeader } from "../../../src/api/gen/header.ts";
import type { Answer } from "../../replica/consensus/propose.ts";
import type { CallContext } from "./context.ts";

/** The header of a response, for codecs that take it as a message. */
export function headerOf(context: CallContext, revision: number): ResponseHeader {
  return {
    clusterId: context.identity.clusterId,
    memberId: context.identity.memberId,
    revision,
    raftTerm: context.header(revision).raftTerm,
  };
}

/** Returns an answer that replies with nothing but the header. */
export function answerWithHeader(
  encode: (response: { readonly header: ResponseHeader }) => Uint8Array,
): Answer<CallContext> {
  return (context, call, reply) =>
    call.reply(encode({ header: headerOf(context, reply.revision) }));
}
