/** The flags of `quorate ctl export`, `diff`, and `apply`. */
import * as flag from "../../../../src/process/flag.ts";
import { CONFIRMATION_FLAGS, SHOW_KEYS_FLAG } from "../changes/flags.ts";
import { momentFlag } from "../report.ts";

const REVISION_OPTIONS = { min: 1, max: Number.MAX_SAFE_INTEGER - 1, formerNames: ["rev"] };

const FROM_PREFIX_FLAG = {
  "from-prefix": flag.text(null, "prefix that the keys have in the source, if it is not PREFIX", {
    placeholder: "PREFIX",
    takesBytes: true,
  }),
};

export const EXPORT_FLAGS = {
  format: flag.choice(
    ["yaml", "json", "folder"],
    null,
    "yaml, json, or folder (default: by the ending of TARGET, such as .json or /; yaml for standard output)",
  ),
  revision: flag.integer(null, "export the keys as they were at this revision", REVISION_OPTIONS),
  at: momentFlag("at", null, "export the keys as they were at this time"),
  overwrite: flag.boolean(false, "replace TARGET if it is an existing document"),
};

export const DIFF_FLAGS = {
  revision: flag.integer(null, "compare with the keys at this revision", REVISION_OPTIONS),
  at: momentFlag("at", null, "compare with the keys at this time"),
  snapshot: flag.text(null, "compare with the keys in this snapshot", { placeholder: "FILE" }),
  "other-endpoints": flag.list("", "compare with the cluster at these addresses, comma-separated"),
  "other-cacert": flag.text(null, "like --cacert, for the other cluster"),
  "other-cert": flag.text(null, "like --cert, for the other cluster"),
  "other-key": flag.text(null, "like --key, for the other cluster"),
  "other-user": flag.text("", "like --user, for the other cluster"),
  ...FROM_PREFIX_FLAG,
  "keys-only": flag.boolean(false, "list the keys that differ, without their values"),
  "show-secrets": flag.boolean(false, "show the contents of Kubernetes Secrets"),
};

export const APPLY_FLAGS = {
  prune: flag.boolean(false, "also delete the keys under PREFIX that SOURCE does not have"),
  ...FROM_PREFIX_FLAG,
  batches: flag.boolean(
    false,
    "allow several transactions; clients can then see a part of the change, and a failure can leave it so",
  ),
  "allow-empty-prefix": flag.boolean(false, "accept an empty PREFIX, which stands for all keys"),
  "allow-kubernetes": flag.boolean(false, "accept a plan that changes kube-apiserver's keys"),
  ...CONFIRMATION_FLAGS,
  ...SHOW_KEYS_FLAG,
};
