// @needs etcd, shells
/**
 * Types the commands of README.md and of the pages in docs/, as a new user would: in a copy of the checkout, on terminals, page
 * after page in the order of README's table. The pages about Kubernetes, kubeadm, and three machines have their own tests.
 *
 * - Each command must succeed, also within loops and functions, unless its comment announces an `Error: …`. That text must
 *   appear, and so must the output that a comment shows as `{…}`.
 * - A command that runs until Ctrl-C gets a terminal of its own until the page ends: a member in the foreground, and a command
 *   whose comment says Ctrl-C. It must show something. `npm start` runs until the last page ends.
 * - A page that continues with the three members of docs/running.md begins with the commands that start them.
 * - YAML that begins with the name of a file is saved there.
 *
 * install.test.ts runs the programs of docs/client-library.md, and other-languages.test.ts those of its page.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { homedir, tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { ROOT } from "../support/scan.ts";
import { KUBEADM_PAGE, PAGES } from "../support/kubernetes-pages.ts";
import { type CodeBlock, codeBlocks, sectionOf } from "../support/markdown.ts";
import { tool } from "../support/tools.ts";
import { Namespace } from "../conformance/support/namespace.ts";
import { Shell, writeHome } from "../conformance/support/shell.ts";

const PAGES_WITH_OWN_TESTS = [...PAGES, KUBEADM_PAGE, "docs/three-machines.md"];

/** How the commands begin that are not typed here, and why. */
const LEFT_OUT: Readonly<Record<string, string>> = {
  kubectl: "operator/kubernetes-pages.test.ts types these",
  "npm ci": "is the first step of .ci/run, in a fresh clone",
  "npm test": "is a step of .ci/run",
  "npm run": "are tests that .ci/run has, and measurements of many minutes",
  "test/support/cluster/build": "is a step of .ci/run, and needs the network",
  helm: "test/kubernetes/support/upgrade.ts types these",
  docker: "needs Docker's daemon",
  grpcurl:
    "is not built by test/support/cluster/build; the unit test of reflection sends its requests",
};

/** Blocks in other languages are not commands. Commands must not hide behind another name, such as `bash`. */
const SHOWN = new Set(["", "go", "java", "js", "python", "json", "text", "ts", "yaml"]);

const NEEDS_REGISTRY = /^npm install\b/;
const PACKS = /^npm run pack:/;
const SERVES = /^npm start|^(\w+=\S+ )*quorate --[^&]*$/;
const UNTIL_CTRL_C = /Ctrl-C/;
const STOPS_LAST = /^# First stop .* with Ctrl-C/;
const READY = /ready\. Clients connect to/;
const ANNOUNCED = /# (Error: .+|\{.+\})$/m;
const FAILED = /<exit [1-9]/;

/** Starts etcd beside the cluster of the README, and points the commands to it. */
const WITH_ETCD = `export ETCDCTL_ENDPOINTS=http://127.0.0.1:6379
etcd --data-dir=data/etcd --listen-peer-urls=http://127.0.0.1:6380 \\
  --listen-client-urls=$ETCDCTL_ENDPOINTS --advertise-client-urls=$ETCDCTL_ENDPOINTS 2>etcd.log &
until etcdctl endpoint health; do sleep 1; done`;

function read(page: string): string {
  return readFileSync(join(ROOT, page), "utf8");
}

const PATH_STEP = /^export PATH=.*/m.exec(read("README.md"))?.[0] ?? assert.fail("no PATH is set");

function hasCommands(page: string): boolean {
  return codeBlocks(read(page)).some(({ language }) => language === "sh");
}

/** The pages with commands, in the order of README's table. */
function pagesToType(): string[] {
  const links = sectionOf(read("README.md"), "Manual").matchAll(/\]\((docs\/[^/)]+)\)/g);
  const listed = [...links].map(([, page = ""]) => page);
  const others = listed.filter((page) => !PAGES_WITH_OWN_TESTS.includes(page));
  return ["README.md", ...others].filter(hasCommands);
}

function leftOut(command: string): string | undefined {
  return Object.keys(LEFT_OUT).find((start) => `${command} `.startsWith(`${start} `));
}

/** The blocks of a page, after those that it takes for granted. */
function blocksOf(page: string): CodeBlock[] {
  const text = read(page);
  const continues = text.includes("](running.md#three-members)");
  const before = continues ? sectionOf(read("docs/running.md"), "Three members") : "";
  return [...codeBlocks(before), ...codeBlocks(text)];
}

/** Lines that end with a backslash stay together. */
function commandsIn(code: string): string[] {
  return code.trimEnd().match(/^(?:.*\\\n)*.*$/gm) ?? [];
}

/** Types a command, or a part of one, and checks what the terminal shows once it has ended. */
async function typeInto(shell: Shell, command: string): Promise<void> {
  await shell.type(command);
  if (shell.isWithinCommand) return;
  const announced = ANNOUNCED.exec(command)?.[1] ?? "";
  assert.ok(shell.shown.includes(announced), `${command}\n${shell.shown}`);
  if (!announced.startsWith("Error")) assert.doesNotMatch(shell.shown, FAILED, command);
}

describe("the commands of the manual", () => {
  const home = mkdtempSync(join(tmpdir(), "quorate-manual-"));
  const checkout = join(home, "quorate");
  let namespace: Namespace;
  /** What runs until the last page ends. */
  let cluster: Shell | null = null;

  before(async () => {
    writeHome(home);
    mkdirSync(checkout);
    const input = execFileSync("git", ["ls-files", "-z"], { cwd: ROOT });
    const packed = ["-cf", join(home, "tracked.tar"), "--null", "--files-from=-"];
    execFileSync("tar", packed, { cwd: ROOT, input });
    execFileSync("tar", ["-xf", join(home, "tracked.tar")], { cwd: checkout });
    symlinkSync(realpathSync(join(ROOT, "node_modules")), join(checkout, "node_modules"));
    // The last step of `npm ci`.
    execFileSync("npm", ["run", "prepare"], { cwd: checkout });
    namespace = await Namespace.create();
  });
  after(async () => {
    await cluster?.close();
    await namespace.delete();
    rmSync(home, { recursive: true, force: true });
  });

  /** A shell reaches either the members or npm's registry. */
  async function open({ isOnline = false } = {}): Promise<Shell> {
    const folders = (process.env["PATH"] ?? "").split(delimiter);
    // Without the checkout's own programs, as a user has it.
    const own = [
      dirname(process.execPath),
      ...folders.filter((folder) => !folder.includes("node_modules")),
    ];
    const environment = {
      HOME: home,
      // On a busy machine a command may need longer than the five seconds that it has by default.
      ETCDCTL_COMMAND_TIMEOUT: "60s",
      ETCDCTL_DIAL_TIMEOUT: "60s",
      // Otherwise, each command would compile the sources again.
      NODE_COMPILE_CACHE: join(home, "compiled"),
      // Without colors and moving cursors.
      TERM: "dumb",
      PATH: [...own, dirname(tool("etcdctl"))].join(delimiter),
      npm_config_cache: join(homedir(), ".npm"),
      npm_config_prefer_offline: "true",
      npm_config_userconfig: join(homedir(), ".npmrc"),
    };
    const shell = await Shell.open(environment, isOnline ? "" : namespace.prefix);
    await typeInto(shell, PATH_STEP);
    return shell;
  }

  async function typeOnline(command: string): Promise<void> {
    const shell = await open({ isOnline: true });
    await typeInto(shell, command);
    await shell.close();
  }

  /** Types shell commands. Adds the shells with those that continue to run to `running`. */
  async function typeCommands(main: Shell, code: string, running: Shell[]): Promise<void> {
    for (const command of commandsIn(code)) {
      if (main.isWithinCommand) await typeInto(main, command);
      else if (STOPS_LAST.test(command)) {
        const shell = running.pop() ?? assert.fail(command);
        await shell.interrupt();
        await shell.close();
      } else if (/^(#|$)/.test(command)) continue;
      else if (leftOut(command) !== undefined && !PACKS.test(command)) continue;
      else if (NEEDS_REGISTRY.test(command)) await typeOnline(command);
      else if (SERVES.test(command) || UNTIL_CTRL_C.test(command)) {
        const shell = await open();
        running.push(shell);
        await shell.begin(command, SERVES.test(command) ? READY : /\S/);
      } else await typeInto(main, command);
    }
  }

  /** `first` has commands to type before those of the page. */
  async function tryPage(page: string, first = ""): Promise<void> {
    const main = await open();
    const shells = [main];
    try {
      await typeCommands(main, first, shells);
      for (const { language, code } of blocksOf(page)) {
        const file = /^# ([\w.-]+\.yaml)\b/.exec(code)?.[1];
        if (file !== undefined) writeFileSync(join(checkout, file), code);
        if (language === "sh") await typeCommands(main, code, shells);
      }
      if (page === "README.md") cluster = shells.splice(1, 1)[0] ?? null;
      for (const shell of shells.slice(1)) await shell.interrupt();
      await main.type("kill $(jobs -p) 2>/dev/null; wait");
    } finally {
      for (const shell of shells) await shell.close();
      rmSync(join(checkout, "data"), { recursive: true, force: true });
    }
  }

  it("are all typed here or in a test of their own, or have a reason", () => {
    const files = readdirSync(join(ROOT, "docs"), { recursive: true, encoding: "utf8" });
    const pages = files.filter((file) => file.endsWith(".md")).map((file) => `docs/${file}`);
    const tested = new Set([...pagesToType(), ...PAGES_WITH_OWN_TESTS]);
    assert.deepEqual(
      pages.filter((page) => hasCommands(page) && !tested.has(page)),
      [],
    );
    const blocks = ["README.md", ...pages].flatMap((page) => codeBlocks(read(page)));
    const hidden = blocks.filter(({ language }) => language !== "sh" && !SHOWN.has(language));
    assert.deepEqual(hidden, []);
    const typed = pagesToType().flatMap((page) => codeBlocks(read(page)));
    const reasons = new Set(typed.flatMap(({ code }) => commandsIn(code).map(leftOut)));
    for (const start of Object.keys(LEFT_OUT)) assert.ok(reasons.has(start), `unused: ${start}`);
  });

  it("run on the oldest Node that the README allows", async () => {
    const [, version] = /Node ([\d.]+) or newer/.exec(read("README.md")) ?? [];
    const shell = await open();
    await typeInto(shell, "node --version");
    const { shown } = shell;
    await shell.close();
    assert.ok(shown.includes(`v${version}.`), shown);
  });

  for (const page of pagesToType()) it(`work as ${page} says`, () => tryPage(page));

  it("work as docs/configuration-from-git.md says, with etcd", () =>
    tryPage("docs/configuration-from-git.md", WITH_ETCD));

  it("make only files that git ignores", () => {
    const store = execFileSync("git", ["rev-parse", "--absolute-git-dir"], { cwd: ROOT });
    const where = [`--git-dir=${store.toString().trim()}`, `--work-tree=${checkout}`];
    const list = [...where, "ls-files", "--others", "--exclude-standard"];
    assert.equal(execFileSync("git", list, { cwd: checkout }).toString(), "");
  });
});
