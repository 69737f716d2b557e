/** Finds the member that an argument of a command means. */
import { printable } from "../../../src/reports/report.ts";
import type { Context } from "./context.ts";
import { badArgs, messageOf } from "./exit.ts";
import { parseUint64 } from "./go-text.ts";

/** Turns the reason why an argument is no ID into etcdctl's message. */
export type DescribeBadId = (reason: string) => string;

type Members = readonly { readonly id: bigint; readonly name: string }[];

export async function memberIdOf(
  ctl: Context,
  text: string,
  describe: DescribeBadId,
): Promise<bigint> {
  const members = await (await ctl.client()).cluster.list({ serializable: true });
  return memberIdAmong(members, text, describe);
}

/** Returns the member whose hexadecimal ID is `text`, or else those whose name it is. */
export function membersMatching(members: Members, text: string): Members {
  const id = parseId(text);
  const withId = members.filter((member) => member.id === id);
  // A member that has never started has an empty name.
  return withId.length > 0 ? withId : members.filter(({ name }) => name !== "" && name === text);
}

/** Returns the ID of the one member that matches. An ID that no member has is returned too, so that the cluster rejects it. */
export function memberIdAmong(members: Members, text: string, describe: DescribeBadId): bigint {
  const matching = membersMatching(members, text);
  const [first, second] = matching;
  if (second !== undefined) {
    const ids = matching.map((member) => member.id.toString(16)).join(", ");
    throw badArgs(`several members have the name ${printable(text)}: use one of the IDs ${ids}`);
  }
  if (first !== undefined) return first.id;
  const id = parseId(text);
  if (typeof id === "bigint") return id;
  const names = members.map((member) => printable(member.name) || member.id.toString(16));
  throw badArgs(`${describe(id)}\nNo member has that name either: use one of ${names.join(", ")}.`);
}

/** Returns the ID, or the reason why `text` is none. */
function parseId(text: string): bigint | string {
  try {
    return parseUint64(text, 16);
  } catch (thrown) {
    return messageOf(thrown);
  }
}
