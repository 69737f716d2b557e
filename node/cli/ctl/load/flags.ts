/** The flags of `quorate ctl load`. */
import * as flag from "../../../../src/process/flag.ts";
import { SHOW_KEYS_FLAG } from "../changes/flags.ts";
import type { Context } from "../context.ts";

export const LOAD_FLAGS = {
  overwrite: flag.boolean(false, "also replace keys that have another value"),
  "drop-leases": flag.boolean(
    false,
    "also write keys that had a lease; these keys never expire, so a lock among them stays taken",
  ),
  ...SHOW_KEYS_FLAG,
};

export type LoadContext = Context<typeof LOAD_FLAGS>;
