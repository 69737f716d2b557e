import { ownCommit } from "../../../src/process/commit.ts";
import {
  CLUSTER_VERSION,
  ETCD_VERSION,
  QUORATE_VERSION,
  versionText,
} from "../../base/runtime/version.ts";
import { command } from "./command.ts";
import { FORMAT_FLAGS, formatOf, printResult } from "./output.ts";

export const COMMAND = command({
  about: "Prints the versions of Quorate, of the etcd API that it serves, and of Node.js.",
  flags: FORMAT_FLAGS,
  run(flags, io) {
    const format = formatOf(flags);
    const node = process.version;
    const commit = ownCommit();
    if (format === "simple") io.stdout.write(versionText());
    else {
      printResult(io, format, {
        header: ["quorate", "etcd API", "cluster", "node", "commit"],
        rows: [[QUORATE_VERSION, ETCD_VERSION, CLUSTER_VERSION, node, commit]],
        json: {
          quorate: QUORATE_VERSION,
          etcd: ETCD_VERSION,
          cluster: CLUSTER_VERSION,
          node,
          commit,
        },
      });
    }
  },
});
