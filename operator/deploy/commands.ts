/** Entry point of `npm run deploy`, `npm run undeploy` and `npm run release`. */
import { parseArgs } from "node:util";
import { deploy } from "./deploy.ts";
import { BUILDERS } from "./image.ts";
import { Failure, say } from "./programs.ts";
import { release } from "./release.ts";
import { undeploy } from "./undeploy.ts";

const FLAGS = {
  context: "context of the kubeconfig (the current one)",
  namespace: "namespace of the sample cluster (that of the context)",
  registry: "HOST/PATH, under which the image is named quorate",
  builder: `${BUILDERS.join(", ")} (the first that works)`,
  "storage-class": "StorageClass of the sample cluster (the default one)",
  output: "folder for the files (release)",
} as const;
type Flag = keyof typeof FLAGS;
type Values = Partial<Record<Flag, string>>;

interface Script {
  readonly does: string;
  readonly flags: readonly Flag[];
  run(values: Values): void | Promise<void>;
}

const SCRIPTS: Readonly<Record<string, Script>> = {
  deploy: {
    does: "Builds the image, loads it into kind, minikube or k3d or pushes it to --registry, and installs the operator and a cluster.",
    flags: ["context", "namespace", "registry", "builder", "storage-class"],
    run: deploy,
  },
  undeploy: {
    does: "Deletes what `npm run deploy` has created, and keeps the data.",
    flags: ["context", "namespace"],
    run: undeploy,
  },
  release: {
    does: "Builds image, chart, install manifest, npm packages, SBOM and checksums for --registry. Publishes nothing.",
    flags: ["registry", "builder", "output"],
    run: release,
  },
};

function readFlags(name: string, { flags }: Script, args: string[]): Values {
  // npm takes flags before `--` for its own settings, and the command would go to another context than the one that was named.
  const taken = flags.find(
    (flag) => flag !== "registry" && `npm_config_${flag.replace("-", "_")}` in process.env,
  );
  if (taken !== undefined)
    throw new Failure(`Put -- before the flags: npm run ${name} -- --${taken}=…`);
  const options = Object.fromEntries(flags.map((flag) => [flag, { type: "string" as const }]));
  let values: Values;
  try {
    values = parseArgs({ args, options }).values;
  } catch (thrown) {
    if (!(thrown instanceof TypeError)) throw thrown;
    throw new Failure(`${thrown.message}\nSee \`npm run ${name} -- --help\`.`);
  }
  const empty = flags.find((flag) => values[flag] === "");
  if (empty !== undefined) throw new Failure(`--${empty} is empty.`);
  return values;
}

const [name = "", ...args] = process.argv.slice(2);
try {
  const script = SCRIPTS[name];
  if (script === undefined)
    throw new Failure(`The commands are ${Object.keys(SCRIPTS).join(", ")}.`);
  if (args.includes("--help")) {
    say(`npm run ${name} -- [FLAGS]\n\n${script.does}\n`);
    for (const flag of script.flags) say(`  --${flag.padEnd(15)} ${FLAGS[flag]}`);
  } else await script.run(readFlags(name, script, args));
} catch (thrown) {
  if (!(thrown instanceof Failure)) throw thrown;
  process.stderr.write(`\n${thrown.message}\n`);
  process.exitCode = 1;
}
