/** Generates docs/reference/member-states.md: what each state means for clients, readiness, the quorum, and leadership. */
import {
  CALL_HANDLINGS,
  MEMBER_STATES,
  type StateTraits,
} from "../../../../src/api/member-states.ts";
import { ALL_RPCS } from "../../../server/rpc/rpcs.ts";
import { code, GENERATED, page, table } from "./markdown.ts";

const INTRODUCTION = `A running member is in one of these states. \`/boot\` and the metric \`quorate_server_state\` show which one.
[Troubleshooting](../troubleshooting.md#when-one-member-is-slow) explains what clients notice.`;

const COLUMNS_EXPLANATION = `An impaired leader hands over only if the members that *vote* form a quorum without it. A member that does not *count* is left out when a
membership change or the operator checks that a quorum remains. Leadership goes to a member that *may lead* whenever there is one.`;

function yesOrNo(value: boolean): string {
  return value ? "yes" : "no";
}

export function statesPage(): string {
  // An RPC is portable if every member gives the same answer. A member's state affects only those RPCs.
  const portable = ALL_RPCS.filter(({ isPortable }) => isPortable);
  // The names of the services without their package: "etcdserverpb.KV" becomes "KV".
  const services = new Set(portable.map(({ spec }) => code(spec.service.replace(/^.*\./, ""))));
  return page(
    "# States of a member",
    GENERATED,
    INTRODUCTION,
    table(
      ["state", "the member", "calls", "`/ready`", "votes", "counts", "may lead"],
      Object.entries<StateTraits>(MEMBER_STATES).map(([name, traits]) => [
        code(name),
        traits.means,
        traits.calls,
        ...[traits.isReady, traits.votes, traits.counts, traits.mayLead].map(yesOrNo),
      ]),
    ),
    COLUMNS_EXPLANATION,
    "## Calls",
    `The column applies to the calls and streams of the services ${new Intl.ListFormat("en-US").format(services)}, also from the JSON API, and to the
steps of locks and elections. All other calls, and health checks, are about the member itself and are never forwarded.`,
    table(
      ["calls", "the member"],
      Object.entries(CALL_HANDLINGS).map(([name, text]) => [name, text]),
    ),
  );
}
