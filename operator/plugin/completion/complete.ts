/** Computes the completions after `kubectl quorate`: commands, flags, and the names of objects in the namespace. */
import { type Candidate, completeCommand } from "../../../src/process/command-completion.ts";
import { operandsOf } from "../../../src/process/command.ts";
import type { QuorateCluster } from "../../api/gen/types.ts";
import type { KubeApi, Resource } from "../../kube/api.ts";
import {
  NAMESPACE,
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_BACKUP,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
} from "../../kube/resources.ts";
import { ALL_FLAGS, COMMANDS, splitCtlCommand } from "../arguments.ts";
import { CANCEL_COMMAND, tasksOf } from "../cancel.ts";
import { GLOBAL_FLAGS } from "../command.ts";
import { programOutput } from "../ctl.ts";

/** Maps the placeholder for a flag's value in the help text, such as STORE, to the kind of object that the value names. */
const RESOURCE_BY_PLACEHOLDER: Readonly<Record<string, Resource>> = {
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

/**
 * Returns the lines for kubectl. `words` are the words after `kubectl quorate`, and the last one is still being typed. `connect`
 * is called only if the names of objects are needed.
 */
export async function completePlugin(
  words: readonly string[],
  connect: () => Cluster,
): Promise<string> {
  // The command without a name makes the global flags available before any command is typed.
  const commands = [{ words: "", help: "", flags: {} }, ...COMMANDS].map((each) => ({
    ...each,
    flags: { ...GLOBAL_FLAGS, ...each.flags },
  }));
  // `expected.kind` says what belongs in the place of the word that is being typed.
  const expected = completeCommand(commands, words);
  const typed = words.at(-1) ?? "";
  const offer = (names: readonly string[]): string =>
    names
      .filter((name) => name.startsWith(typed))
      .map((name) => `${name}\n`)
      .join("") + NO_FILES;
  // Commands such as `history` are passed on to `quorate ctl`. Once the cluster is named, `quorate ctl` therefore completes their
  // words, except for the value of one of the plugin's global flags.
  const forCtl = splitCtlCommand(words.slice(0, -1));
  const isGlobalFlagValue = expected.kind === "value" && expected.flag in GLOBAL_FLAGS;
  // `clusterAndCtlArgs` is the cluster's name, followed by the arguments for `quorate ctl`.
  if (forCtl !== null && forCtl.clusterAndCtlArgs.length > 0 && !isGlobalFlagValue) {
    const ctlLines = await completeCtl([
      forCtl.command.words,
      ...forCtl.clusterAndCtlArgs.slice(1),
      typed,
    ]);
    return (expected.kind === "words" ? linesOf(expected.candidates) : "") + ctlLines + FILES;
  }
  switch (expected.kind) {
    case "words":
      return linesOf(expected.candidates) + NO_FILES;
    // The words after `--`.
    case "passed":
      return expected.command === "ctl" ? (await completeCtl(expected.words)) + FILES : NO_FILES;
    case "operand":
      return offer(await operandNames(expected.command, expected.before, connect));
    default: {
      // The value of a flag. `prefix` is the part of the word before the value, such as `--to=`.
      const { flag, prefix, before: earlierOperands } = expected;
      const { placeholder = "" } = ALL_FLAGS[flag] ?? {};
      const resource = RESOURCE_BY_PLACEHOLDER[placeholder];
      if (resource === undefined && placeholder !== "MEMBER") return FILES;
      const names =
        resource === undefined
          ? await memberNames(connect(), earlierOperands[0] ?? "")
          : await objectNames(connect(), resource);
      return offer(names.map((name) => `${prefix}${name}`));
    }
  }
}

/** Returns the names that can be the next operand of a command. For the first operand, these are the clusters. */
async function operandNames(
  command: string,
  earlierOperands: readonly string[],
  connect: () => Cluster,
): Promise<string[]> {
  const [cluster] = earlierOperands;
  if (cluster === undefined) return await objectNames(connect(), QUORATE_CLUSTER);
  if (command === CANCEL_COMMAND.words)
    return (await tasksOf(connect(), cluster)).map(({ metadata }) => metadata.name);
  // For the other commands, every operand after the cluster is a member.
  const { max: operandsMax } = operandsOf(COMMANDS.find((each) => each.words === command) ?? {});
  return operandsMax > 1 ? await memberNames(connect(), cluster) : [];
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

/** Asks `quorate ctl` for its completions. Drops the final equals sign of each flag, as `linesOf` does. */
async function completeCtl(words: readonly string[]): Promise<string> {
  const lines = await programOutput(["completion", "next", "ctl", ...words]);
  return lines.replaceAll("=\t", "\t");
}
