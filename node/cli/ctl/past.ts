/** Reads the arguments with which `history` and `undo` name a key and a point in its past. */
import { bytesOfWord } from "../../../src/base/words.ts";
import * as flag from "../../../src/process/flag.ts";
import type { HistoryPoint } from "../../../src/reports/archived-changes.ts";
import { fromPrintable, printable } from "../../../src/reports/report.ts";
import type { Context } from "./context.ts";
import { badArgs } from "./exit.ts";

export const LITERAL_FLAG = {
  literal: flag.boolean(
    false,
    "treat KEY literally, even if it looks like the name of a Kubernetes object or contains \\xNN escapes",
  ),
};

/** Returns the point that --at or --revision names, or null if neither flag is given. */
export function pointOf(flags: Record<"at" | "revision", number | null>): HistoryPoint | null {
  const { at, revision } = flags;
  if (at !== null && revision !== null)
    throw badArgs("--at and --revision are mutually exclusive: remove one");
  if (at !== null) return { kind: "time", unixMs: at };
  return revision === null ? null : { kind: "revision", revision };
}

/**
 * Returns the key that `name` stands for. If `name` looks like a Kubernetes object, such as `deployments/prod/web`, the cluster
 * is asked for that object's key. If there is one, it is shown to the user, and `isObject` is true. A prefix never names an
 * object.
 */
export async function keyOf(
  ctl: Context<typeof LITERAL_FLAG>,
  name: string,
  isPrefix = false,
): Promise<{ readonly key: Uint8Array; readonly isObject: boolean }> {
  if (name === "" && !isPrefix) throw badArgs("the key is empty");
  if (ctl.flags.literal) return { key: bytesOfWord(name), isObject: false };
  const { resolveKey } = await import("../../../src/reports/object-name.ts");
  const resolved =
    isPrefix || !name.isWellFormed() ? name : await resolveKey(await ctl.client(), name);
  if (resolved !== name) ctl.warn(`Key: ${printable(resolved)} (see --literal)`);
  return { key: fromPrintable(resolved), isObject: resolved !== name };
}
