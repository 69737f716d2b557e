/** Entry point of `npm run deploy`, `undeploy`, `release`, and `tarball`. */
import { ETCD_VERSION } from "../../src/base/version.ts";
import { type Command, findCommand } from "../../src/process/command.ts";
import {
  describeProblem,
  type FlagProblem,
  parseFlags,
  PLAIN,
} from "../../src/process/flag-parser.ts";
import { boolean, flagHelp, type FlagTable, text } from "../../src/process/flag.ts";
import { deploy } from "./deploy/deploy.ts";
import { BUILDERS } from "./build/image.ts";
import { Failure, say } from "./programs.ts";
import { release } from "./build/release.ts";
import { ARCHITECTURES, tarball } from "./build/tarball.ts";
import { undeploy } from "./deploy/undeploy.ts";

// A flag's help text ends with its default in parentheses, if there is one.
const CLUSTER = {
  context: text(null, "context of the kubeconfig (the current one)"),
  namespace: text(null, "namespace of the sample cluster (that of the context)"),
};
const IMAGE = {
  registry: text(null, "HOST/PATH, under which the image is named quorate"),
  builder: text(null, `${BUILDERS.join(", ")} (the first that works)`),
};
const output = text(null, "folder for the files (release)");
/** The width of the column of flag names in the help. */
const NAME_COLUMNS = 18;
type Values = Readonly<Record<string, string>>;

const SCRIPTS: readonly (Command & { run(values: Values): void | Promise<void> })[] = [
  {
    words: "deploy",
    help: "Builds the image, loads it into kind, minikube or k3d or pushes it to --registry, and installs the operator and a cluster.",
    flags: {
      ...CLUSTER,
      ...IMAGE,
      "storage-class": text(null, "StorageClass of the sample cluster (the default one)"),
    },
    run: deploy,
  },
  {
    words: "undeploy",
    help: "Deletes what `npm run deploy` has created, and keeps the data.",
    flags: CLUSTER,
    run: undeploy,
  },
  {
    words: "release",
    help: "Builds images, tarballs, chart, install manifest, npm packages, SBOM and checksums for --registry. Publishes nothing.",
    flags: {
      ...IMAGE,
      output,
      "only-images": boolean(false, "build only the images, for this machine's architecture"),
    },
    run: release,
  },
  {
    words: "tarball",
    help: "Builds a tarball for Linux with etcd, etcdctl and etcdutl, which need no Node.js.",
    flags: {
      architecture: text(null, `${ARCHITECTURES.join(" or ")} (that of this machine)`),
      "etcd-version": text(
        null,
        `version in the name of the top folder, if an installer expects another (${ETCD_VERSION})`,
      ),
      output,
    },
    run: tarball,
  },
];

function readFlags(name: string, table: FlagTable, args: readonly string[]): Values {
  const flags = Object.keys(table);
  // npm takes the flags before `--` as its own settings, and passes them on only as `npm_config_` variables. Without this check,
  // the command would silently use another context than the one that the user named. `registry` is exempt, because npm has a
  // setting of that name.
  const takenByNpm = flags.find(
    (flag) => flag !== "registry" && `npm_config_${flag.replace("-", "_")}` in process.env,
  );
  if (takenByNpm !== undefined)
    throw new Failure(`Put -- before the flags: npm run ${name} -- --${takenByNpm}=…`);
  const error = (problem: FlagProblem): Failure =>
    new Failure(`${describeProblem(problem)}\nSee \`npm run ${name} -- --help\`.`);
  const parsed = parseFlags(table, args, { ...PLAIN, error });
  const values = Object.fromEntries(
    flags.filter(parsed.isSet).map((flag) => [flag, String(parsed.values[flag])]),
  );
  const empty = flags.find((flag) => values[flag] === "");
  if (empty !== undefined) throw new Failure(`--${empty} is empty.`);
  return values;
}

try {
  const { command, rest } = findCommand({ commands: SCRIPTS }, process.argv.slice(2));
  if (command === undefined)
    throw new Failure(`The commands are ${SCRIPTS.map(({ words }) => words).join(", ")}.`);
  const { words, help, flags = {} } = command;
  if (rest.includes("--help"))
    say(`npm run ${words} -- [FLAGS]\n\n${help}\n\n${flagHelp(flags, NAME_COLUMNS).trimEnd()}`);
  else await command.run(readFlags(words, flags, rest));
} catch (thrown) {
  if (!(thrown instanceof Failure)) throw thrown;
  process.stderr.write(`\n${thrown.message}\n`);
  process.exitCode = 1;
}
