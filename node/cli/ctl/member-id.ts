/** Finds the member that an argument of a command means. */
import { printable } from "../../../src/reports/report.ts";
import type { Context } from "./context.ts";
import { badArgs, messageOf } from "./exit.ts";
import { parseUint64 } from "./go-text.ts";

/**
 * Resolves with the ID of the member whose hexadecimal ID is `text`, or else whose name it is. An ID that no member has is
 * returned too, so that the cluster rejects it. `describe` turns the reason why `text` is no ID into etcdctl's message.
 */
export async function memberIdOf(
  ctl: Context,
  text: string,
  describe: (reason: string) => string,
): Promise<bigint> {
  const id = parseId(text);
  const members = await (await ctl.client()).cluster.list({ serializable: true });
  if (typeof id === "bigint" && members.some((member) => member.id === id)) return id;
  // A member that has never started has an empty name.
  const named = members.filter(({ name }) => name !== "" && name === text);
  const [first, second] = named;
  if (second !== undefined) {
    const ids = named.map((member) => member.id.toString(16)).join(", ");
    throw badArgs(`several members have the name ${printable(text)}: use one of the IDs ${ids}`);
  }
  if (first !== undefined) return first.id;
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
