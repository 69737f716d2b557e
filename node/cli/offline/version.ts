import type { CommandIo } from "../base/command-io.ts";
import {
  CLUSTER_VERSION,
  ETCD_VERSION,
  QUORATE_VERSION,
  versionText,
} from "../../runtime/version.ts";
import { readArguments, type Usage } from "./arguments.ts";
import { FORMAT_OPTIONS, formatOf, printResult } from "./output.ts";

export const USAGE: Usage = {
  line: "version",
  about: "Prints the versions of Quorate, of the etcd API that it serves, and of Node.js.",
  options: FORMAT_OPTIONS,
};

export function run(args: readonly string[], io: CommandIo): Promise<number> {
  const parsed = readArguments(args, USAGE, io);
  if (parsed === null) return Promise.resolve(0);
  parsed.none();
  const format = formatOf(parsed);
  const node = process.version;
  if (format === "simple") io.stdout.write(versionText());
  else {
    printResult(io, format, {
      header: ["quorate", "etcd API", "cluster", "node"],
      rows: [[QUORATE_VERSION, ETCD_VERSION, CLUSTER_VERSION, node]],
      json: { quorate: QUORATE_VERSION, etcd: ETCD_VERSION, cluster: CLUSTER_VERSION, node },
    });
  }
  return Promise.resolve(0);
}
