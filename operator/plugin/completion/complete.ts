/** Computes the completions after `kubectl quorate`: commands, flags, and the names of objects in the namespace. */
import { type Candidate, completeCommand } from "../../../src/base/command-completion.ts";
import { commandWords, operandsOf } from "../../../src/process/command.ts";
import type { QuorateCluster } from "../../api/gen/types.ts";
import type { KubeApi, Resource } from "../../kube/api.ts";
import {
  NAMESPACE,
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_BACKUP,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
} from "../../kube/resources.ts";
import { ALL_FLAGS, COMMANDS, splitPassed } from "../arguments.ts";
import { CANCEL_COMMAND, tasksOf } from "../cancel.ts";
import { GLOBAL_FLAGS } from "../command.ts";
import { programOutput } from "../ctl.ts";

/** Maps the placeholder of a flag to the kind of object that the flag names. */
const NAMED: Readonly<Record<string, Resource>> = {
  NAMESPACE,
  STORE: QUORATE_BACKUP_STORE,
  CLAIM: PERSISTENT_VOLUME_CLAIM,
  BACKUP: QUORATE_BACKUP,
};
/** The last line of the output is a directive of Cobra, kubectl's command-line library. This one means: offer no file names. */
const NO_FILES = ":4\n";
/** The directive to offer file names if nothing else matches. */
const FILES = ":0\n";

/** A connection to the Kubernetes cluster. This is not a QuorateCluster. */
export interface Cluster {
  readonly api: Pick<KubeApi, "get" | "list">;
  readonly namespace: string;
}

/** Returns the lines for kubectl. `connect` is called only if names are needed. */
export async function completePlugin(
  words: readonly string[],
  connect: () => Cluster,
): Promise<string> {
  // The command without a name makes the global flags available before any command is typed.
  const commands = [{ words: "", help: "", flags: {} }, ...COMMANDS].map((each) =>
    commandWords({ ...each, flags: { ...GLOBAL_FLAGS, ...each.flags } }),
  );
  // `found.kind` says what belongs in the place of the word that is being typed.
  const found = completeCommand(commands, words);
  const typed = words.at(-1) ?? "";
  const offer = (names: readonly string[]): string =>
    names
      .filter((name) => name.startsWith(typed))
      .map((name) => `${name}\n`)
      .join("") + NO_FILES;
  // Commands such as `history` are passed on to `quorate ctl`. Once the cluster is named, `quorate ctl` therefore completes their
  // words, except for the value of one of the plugin's global flags.
  const split = splitPassed(words.slice(0, -1));
  const isOwnValue = found.kind === "value" && found.flag in GLOBAL_FLAGS;
  if (split !== null && split.rest.length > 0 && !isOwnValue) {
    const ctlLines = await completeCtl([split.command.words, ...split.rest.slice(1), typed]);
    return (found.kind === "words" ? linesOf(found.candidates) : "") + ctlLines + FILES;
  }
  switch (found.kind) {
    case "words":
      return linesOf(found.candidates) + NO_FILES;
    // The words after `--`.
    case "passed":
      return found.command === "ctl" ? (await completeCtl(found.words)) + FILES : NO_FILES;
    case "operand": {
      const [cluster] = found.before;
      if (cluster === undefined) return offer(await objectNames(connect(), QUORATE_CLUSTER));
      if (found.command === CANCEL_COMMAND.words)
        return offer((await tasksOf(connect(), cluster)).map(({ metadata }) => metadata.name));
      // For the other commands, every operand after the cluster is a member.
      const { max: operandsMax } = operandsOf(
        COMMANDS.find((each) => each.words === found.command) ?? {},
      );
      return offer(operandsMax > 1 ? await memberNames(connect(), cluster) : []);
    }
    default: {
      // The value of a flag. `prefix` is the part of the word before the value, and `before` has the earlier operands.
      const { flag, prefix, before } = found;
      const { placeholder = "" } = ALL_FLAGS[flag] ?? {};
      const resource = NAMED[placeholder];
      if (resource === undefined && placeholder !== "MEMBER") return FILES;
      const names =
        resource === undefined
          ? await memberNames(connect(), before[0] ?? "")
          : await objectNames(connect(), resource);
      return offer(names.map((name) => `${prefix}${name}`));
    }
  }
}

/** Formats the candidates for kubectl. A final equals sign is dropped, because kubectl would add a blank after it. */
function linesOf(candidates: readonly Candidate[]): string {
  return candidates.map(({ word, help }) => `${word.replace(/=$/, "")}\t${help}\n`).join("");
}

async function objectNames({ api, namespace }: Cluster, resource: Resource): Promise<string[]> {
  const { items } = await api.list(resource, {
    namespace: resource.namespaced ? namespace : null,
  });
  return items.map(({ metadata }) => metadata.name);
}

async function memberNames({ api, namespace }: Cluster, name: string): Promise<string[]> {
  const cluster = await api.get<QuorateCluster>(QUORATE_CLUSTER, { namespace, name });
  return (cluster?.status?.members ?? []).map((member) => member.name);
}

async function completeCtl(words: readonly string[]): Promise<string> {
  const lines = await programOutput(["completion", "next", "ctl", ...words]);
  return lines.replaceAll("=\t", "\t");
}
