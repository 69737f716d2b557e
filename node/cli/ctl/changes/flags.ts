/** The flags that the commands with a plan share. */
import * as flag from "../../../../src/process/flag.ts";

export const SHOW_KEYS_FLAG = {
  "show-keys": flag.integer(10, "maximum number of keys to list in each part of the output", {
    min: 0,
  }),
};

export const CONFIRMATION_FLAGS = {
  "dry-run": flag.boolean(false, "print the plan, and write nothing"),
  yes: flag.boolean(false, "write without asking", { short: "y" }),
};
