// The scripts of package.json that have several steps, or that users run first and may run on an older Node.
import { spawnSync } from "node:child_process";
import { copyFileSync, existsSync, rmSync } from "node:fs";
import { checkNode } from "../bin/check-node.js";

const [name, ...args] = process.argv.slice(2);
const SOURCES = "src node operator test";

/** Runs each command, and exits if one fails. */
function run(...commands) {
  for (const command of commands) {
    const [program, ...words] = command.split(" ");
    const { status, error } = spawnSync(program, words, { stdio: "inherit" });
    if (error !== undefined)
      console.error(`Cannot run ${program} (${error.code}). Run \`npm ci\`.`);
    if (status !== 0) process.exit(status ?? 1);
  }
}

/** Replaces this process with a command, which gets the user's arguments and signals. */
function become(command) {
  process.execve("/usr/bin/env", ["env", ...command.split(" "), ...args]);
}

function build() {
  run("tsc -p node", "node node/tooling/build/bundle.ts");
}

function buildClient() {
  rmSync("src/client/dist", { recursive: true, force: true });
  run("tsc -p src/client/tsconfig.build.json");
  copyFileSync("LICENSE", "src/client/LICENSE");
}

/** These commands also work in a fresh clone. npm writes this file last, so an interrupted installation is repeated. */
function deployment() {
  if (!existsSync("node_modules/.package-lock.json")) run("npm ci");
  become(`node node/tooling/commands.ts ${name}`);
}

const SCRIPTS = {
  start: () => become("node --disable-warning=ExperimentalWarning node/tooling/start.ts"),
  test: () => become("node test/support/runner/quick.ts"),
  deploy: deployment,
  undeploy: deployment,
  release: deployment,
  tarball: deployment,
  build,
  check() {
    run(`oxfmt --check ${SOURCES}`, `oxlint --deny-warnings --type-aware ${SOURCES}`);
    run("tsc --noEmit", "tsc -p src/client/examples", "tsc -p node/console/page");
  },
  generate() {
    run(
      "node node/tooling/generate/copy-version.ts",
      "node node/tooling/generate/protobuf/main.ts",
      "node node/tooling/generate/reference/main.ts",
      "node operator/api/generate/main.ts",
      "node operator/metrics-reference.ts",
      "node operator/alerts-manifest.ts",
    );
    become("node node/tooling/generate/chart.ts");
  },
  bench() {
    build();
    become("node test/bench/run.ts");
  },
  "pack:client"() {
    buildClient();
    become("npm pack ./src/client --loglevel=warn");
  },
  prepare() {
    // npm sets this variable while it packs a folder, also the clone of a git URL. Otherwise it has installed the dependencies
    // of a checkout, whose examples need the client library. With `--omit=dev`, there is no compiler.
    if (process.env.npm_package_resolved) build();
    else if (existsSync("node_modules/.bin/tsc")) buildClient();
  },
};

checkNode("quorate");
SCRIPTS[name]();
