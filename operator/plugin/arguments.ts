/** The command line of `kubectl quorate`: a command, its operands and flags. */
import { parseArgs } from "node:util";
import type { CommandWords } from "../../src/base/command-completion.ts";
import { QuorateError } from "../../src/base/errors.ts";
import { parseTime } from "../../src/base/time-text.ts";

export interface Arguments {
  readonly command: Command;
  /** The words after the command. */
  readonly operands: readonly string[];
  /** For `ctl`: what follows `--`. */
  readonly passed: readonly string[];
  /** Flags of other commands, which have no effect on this one. */
  readonly ignored: readonly string[];
  /** Null: the namespace of the kubeconfig's context. */
  readonly namespace: string | null;
  readonly allNamespaces: boolean;
  readonly kubeconfig: string | null;
  readonly context: string | null;
  readonly json: boolean;
  /** Whether to wait until the operator has finished. */
  readonly wait: boolean;
  readonly timeoutMs: number;
  readonly store: string | null;
  readonly path: string | null;
  readonly claim: string | null;
  readonly backup: string | null;
  /** The moment in the archive to go back to, RFC 3339. */
  readonly at: string | null;
  readonly revision: number | null;
  readonly survivor: string | null;
  readonly acknowledgeDataLoss: boolean;
  /** For how long a switch may refuse writes, such as 20s; null: the default. */
  readonly maxFreeze: string | null;
  /** The cluster to follow; null: the one in the spec. */
  readonly to: string | null;
  readonly follow: boolean;
  readonly previous: boolean;
  readonly tailLines: number | null;
  readonly output: string | null;
}

const COMMANDS = {
  status: ["[CLUSTER]", 0, 1],
  members: ["CLUSTER", 1, 1],
  backup: ["CLUSTER --store STORE [--path PREFIX] | --claim CLAIM [--path FOLDER]", 1, 1],
  restore: [
    "CLUSTER --backup BACKUP | --at TIME | --revision REVISION, and --acknowledge-data-loss",
    1,
    1,
  ],
  archive: ["CLUSTER", 1, 1],
  follow: ["CLUSTER", 1, 1],
  switch: ["CLUSTER [--max-freeze DURATION]", 1, 1],
  promote: ["CLUSTER --acknowledge-data-loss", 1, 1],
  demote: ["CLUSTER [--to CLUSTER]", 1, 1],
  "move-leader": ["CLUSTER [MEMBER]", 1, 2],
  defrag: ["CLUSTER [MEMBER…]", 1, 8],
  replace: ["CLUSTER MEMBER", 2, 2],
  recover: ["CLUSTER --survivor MEMBER --acknowledge-data-loss", 1, 1],
  pause: ["CLUSTER", 1, 1],
  resume: ["CLUSTER", 1, 1],
  fence: ["CLUSTER MEMBER", 2, 2],
  unfence: ["CLUSTER MEMBER", 2, 2],
  ctl: ["CLUSTER -- COMMAND [ARGUMENTS]", 1, 1],
  logs: ["CLUSTER [MEMBER] [--follow] [--previous] [--tail LINES]", 1, 2],
  report: ["CLUSTER [--output FILE]", 1, 1],
} as const;

export type Command = keyof typeof COMMANDS;

const MEANINGS: Readonly<Record<Command, string>> = {
  status: "shows the state of one cluster, or of all in a namespace",
  members: "shows the role, phase and health of each member",
  backup: "creates a backup in a QuorateBackupStore or on a volume claim",
  restore:
    "replaces the cluster's data with a backup, or with those of a moment in its archive; later writes are lost",
  archive: "shows to which moments the cluster can go back",
  follow: "shows how far a cluster is behind the one that it follows",
  switch: "makes a cluster take writes instead of the one that it follows; nothing is lost",
  promote:
    "makes a cluster take writes although the one that it follows cannot be reached; the last writes may be lost",
  demote: "lets a cluster follow the one that has taken over from it, without a copy of the data",
  "move-leader": "transfers the leadership to the given member, or to the most suitable one",
  defrag: "defragments the database files, one member at a time",
  replace: "removes a member with its disk and adds an empty one in its place",
  recover: "continues with the data of one member after a permanent loss of the majority",
  pause: "stops the operator from changing the cluster",
  resume: "lets the operator change the cluster again",
  fence: "stops the server of a member, while its pod and volume stay to be looked at",
  unfence: "lets a fenced member serve again",
  ctl: "runs a command of quorate ctl, such as get or watch, on the cluster's data",
  logs: "prints the logs of the members",
  report: "collects objects and logs for diagnosis in one archive, without Secrets",
};

const OPTIONS = {
  namespace: { type: "string", short: "n" },
  "all-namespaces": { type: "boolean", short: "A" },
  kubeconfig: { type: "string" },
  context: { type: "string" },
  output: { type: "string", short: "o" },
  "no-wait": { type: "boolean" },
  timeout: { type: "string" },
  store: { type: "string" },
  path: { type: "string" },
  claim: { type: "string" },
  backup: { type: "string" },
  at: { type: "string" },
  revision: { type: "string" },
  survivor: { type: "string" },
  "acknowledge-data-loss": { type: "boolean" },
  "max-freeze": { type: "string" },
  to: { type: "string" },
  follow: { type: "boolean", short: "f" },
  previous: { type: "boolean", short: "p" },
  tail: { type: "string" },
} as const;

/** Flags of other commands that are errors: the command would act on another target, or with other data, than they name. */
const MISLEADING: Readonly<Partial<Record<Command, readonly string[]>>> = {
  backup: ["to", "backup", "at", "revision"],
  restore: ["to"],
  switch: ["to", "at", "revision"],
  promote: ["to", "at", "revision"],
  "move-leader": ["to"],
  recover: ["to", "backup", "at", "revision"],
  ctl: ["at", "revision"],
};

/** What users try here, although it belongs to `quorate ctl`. */
const CTL_COMMANDS = ["get", "put", "del", "watch", "txn", "lease", "endpoint", "alarm"];

const TIMEOUT_SECONDS = "600";
const REVISION_DIGITS = 15;

export function helpText(): string {
  const lines = Object.entries(COMMANDS).map(
    ([command, [operands]]) =>
      `  kubectl quorate ${command} ${operands}\n      ${MEANINGS[command as Command]}\n`,
  );
  return [
    "Manages Quorate clusters.\n\n",
    ...lines,
    "\nEvery command takes -n NAMESPACE, --context, --kubeconfig. status takes -A; status, members and archive take -o json.\n",
    "Commands wait until the operator has finished: 10 minutes, or --timeout SECONDS. --no-wait returns at once.\n",
  ].join("");
}

function names(usage: string, flag: string): boolean {
  return new RegExp(`--${flag}(?![a-z-])`).test(usage);
}

function isSpecific(flag: string): boolean {
  return Object.values(COMMANDS).some(([usage]) => names(usage, flag));
}

/** Commands and flags for the completion of shells. A flag that no synopsis names belongs to every command. */
export function commandWords(): readonly CommandWords[] {
  const flags = Object.entries(OPTIONS).map(([name, option]) => ({
    name,
    short: "short" in option ? option.short : undefined,
    takesValue: option.type === "string",
    help: "",
  }));
  const general = flags.filter(({ name }) => !isSpecific(name));
  return [
    { name: "", help: "", flags: general },
    ...Object.entries(COMMANDS).map(([name, [usage]]) => ({
      name,
      help: MEANINGS[name as Command],
      flags: [...general, ...flags.filter((flag) => names(usage, flag.name))],
    })),
  ];
}

/** Whether members follow the cluster. */
export function takesMembers(command: string): boolean {
  return Object.hasOwn(COMMANDS, command) && COMMANDS[command as Command][2] > 1;
}

/** Throws a `QuorateError` ("configuration") with a message for the user. */
export function readArguments(args: readonly string[]): Arguments {
  const { values, positionals } = parse(args);
  const [word = "", ...rest] = positionals;
  if (!Object.hasOwn(COMMANDS, word)) {
    const hint = CTL_COMMANDS.includes(word)
      ? `did you mean kubectl quorate ctl CLUSTER -- ${word}?`
      : "see kubectl quorate --help";
    throw usageError(`unknown command "${word}": ${hint}`);
  }
  const command = word as Command;
  const [usage, least, most] = COMMANDS[command];
  const end = command === "ctl" ? args.indexOf("--") : -1;
  const passed = end < 0 ? [] : args.slice(end + 1);
  const operands = rest.slice(0, rest.length - passed.length);
  if (operands.length < least || operands.length > most)
    throw usageError(`usage: kubectl quorate ${command} ${usage}`);
  // -o is also the format.
  const foreign = Object.entries(values).filter(
    ([name]) => name !== "output" && isSpecific(name) && !names(usage, name),
  );
  for (const [name, value] of foreign) {
    const repeatsTarget = name === "to" && value === operands.at(-1);
    if (MISLEADING[command]?.includes(name) === true && !repeatsTarget)
      throw usageError(`${command} has no --${name}; usage: kubectl quorate ${command} ${usage}`);
  }
  return {
    command,
    operands,
    passed,
    ignored: foreign.map(([name]) => name),
    namespace: values.namespace ?? null,
    allNamespaces: values["all-namespaces"] ?? false,
    kubeconfig: values.kubeconfig ?? null,
    context: values.context ?? null,
    json: values.output === "json",
    wait: !(values["no-wait"] ?? false),
    timeoutMs: wholeNumber("timeout", values.timeout ?? TIMEOUT_SECONDS) * 1000,
    store: values.store ?? null,
    path: values.path ?? null,
    claim: values.claim ?? null,
    backup: values.backup ?? null,
    at: values.at === undefined ? null : new Date(parseTime("--at", values.at)).toISOString(),
    revision:
      values.revision === undefined
        ? null
        : wholeNumber("revision", values.revision, REVISION_DIGITS),
    survivor: values.survivor ?? null,
    acknowledgeDataLoss: values["acknowledge-data-loss"] ?? false,
    maxFreeze: values["max-freeze"] ?? null,
    to: values.to ?? null,
    follow: values.follow ?? false,
    previous: values.previous ?? false,
    tailLines: values.tail === undefined ? null : wholeNumber("tail", values.tail),
    output: values.output ?? null,
  };
}

type Values = ReturnType<typeof parseArgs<{ options: typeof OPTIONS; allowPositionals: true }>>;

function parse(args: readonly string[]): Values {
  try {
    return parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
  } catch (thrown) {
    throw usageError(thrown instanceof Error ? thrown.message : String(thrown), thrown);
  }
}

function wholeNumber(flag: string, text: string, digitsMax = 9): number {
  if (/^[1-9]\d*$/.test(text) && text.length <= digitsMax) return Number(text);
  throw usageError(`--${flag} must be a whole number above 0: ${text}`);
}

function usageError(message: string, cause?: unknown): QuorateError {
  return new QuorateError("configuration", message, cause);
}
