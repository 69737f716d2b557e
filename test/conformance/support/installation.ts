/** A user's machine, on which npm installs Quorate outside the checkout. Needs npm's registry. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { ROOT } from "../../support/scan.ts";
import { Cluster, freePorts } from "../../support/cluster.ts";
import { Running, run, succeed, until } from "../../support/tools.ts";
import type { ApiServer } from "../operator/crd/server.ts";

const WAIT_MS_MAX = 600_000;

export class Machine {
  readonly home: string = mkdtempSync(join(tmpdir(), "quorate-install-"));
  /** The files that git tracks, as they are now. */
  readonly checkout: string = join(this.home, "quorate");

  prepare(): void {
    const tracked = execFileSync("git", ["ls-files", "-z"], { cwd: ROOT, encoding: "utf8" });
    for (const file of tracked.split("\0").filter((each) => /^(?!test\/)./.test(each)))
      cpSync(join(ROOT, file), join(this.checkout, file));
  }

  /** Makes the folder of an application. */
  application(name: string): string {
    const folder = join(this.home, name);
    mkdirSync(folder);
    writeFileSync(join(folder, "package.json"), "{}");
    return folder;
  }

  /** `words` as typed in `folder`, without the programs and settings that `npm run` has given this test. */
  command(folder: string, words: readonly string[]): string[] {
    const inherited = /^(npm_(package_|lifecycle_|config_(local_|global_)?prefix)|INIT_CWD$)/;
    const unset = Object.keys(process.env).filter((name) => inherited.test(name));
    const path = (process.env["PATH"] ?? "").split(delimiter);
    const own = [
      dirname(process.execPath),
      ...path.filter((each) => !each.includes("node_modules")),
    ];
    return [
      "env",
      `--chdir=${folder}`,
      ...unset.map((name) => `--unset=${name}`),
      `PATH=${own.join(delimiter)}`,
      "npm_config_prefer_offline=true",
      "npm_config_audit=false",
      ...words,
    ];
  }

  /** Runs `npm install`. Resolves with npm's warnings. */
  async install(folder: string, ...words: readonly string[]): Promise<string> {
    const command = this.command(folder, ["npm", "install", ...words]);
    const { code, stderr } = await run(command, { timeoutMs: WAIT_MS_MAX });
    assert.equal(code, 0, stderr);
    return stderr;
  }

  delete(): void {
    rmSync(this.home, { recursive: true, force: true });
  }
}

/** A check for each program of the package. `program` is the command of the installed one. */
type Job = (program: readonly string[], server: ApiServer, namespace: string) => Promise<void>;

const JOBS: Readonly<Record<string, Job>> = {
  async quorate(program) {
    // The worker threads are files of their own: for the log and for passwords.
    const cluster = await Cluster.prepare({ product: "quorate", command: program, members: 1 });
    const member = cluster.member(0);
    const ctl = (...words: readonly string[]): Promise<string> =>
      succeed([
        ...program,
        "ctl",
        `--endpoints=${member.endpoint}`,
        "--command-timeout=60s",
        ...words,
      ]);
    try {
      cluster.restart(member);
      await member.awaitHealthy();
      await ctl("user", "add", "ann:secret");
      await ctl("put", "greeting", "hello");
      await member.stop("SIGTERM");
      cluster.restart(member);
      await member.awaitHealthy();
      assert.equal(await ctl("get", "greeting"), "greeting\nhello\n");
    } finally {
      await member.stop("SIGTERM");
      await cluster.stop();
    }
  },

  async "quorate-operator"(program, server, namespace) {
    const [port] = await freePorts(1);
    const flags = [
      `--kubeconfig=${server.kubeconfig}`,
      `--watch-namespaces=${namespace}`,
      `--leader-election-namespace=${namespace}`,
      "--image-repository=registry.example/quorate",
      "--metrics-host=127.0.0.1",
      `--metrics-port=${port}`,
    ];
    const operator = new Running([...program, ...flags], { timeoutMs: WAIT_MS_MAX });
    const hasStatefulSet = async (): Promise<boolean> => {
      assert.equal(operator.child.exitCode, null, operator.stderr);
      const { stdout } = await server.kubectl("get", "sts", "-n", namespace, "-o", "name");
      return stdout !== "";
    };
    try {
      await until("the operator creates the StatefulSet", 120_000, hasStatefulSet, 500);
    } finally {
      operator.child.kill("SIGTERM");
    }
    assert.equal((await operator.finished).code, 0, operator.stderr);
  },

  async "kubectl-quorate"(program, server, namespace) {
    const where = ["--kubeconfig", server.kubeconfig, "-n", namespace];
    await succeed([...program, "pause", "kv", "--no-wait", ...where]);
    const { stdout } = await server.kubectl("get", "qc", "kv", "-n", namespace, "-o", "yaml");
    assert.match(stdout, /paused: true/);
  },

  async "kubectl_complete-quorate"(program, server, namespace) {
    const where = ["--kubeconfig", server.kubeconfig, "-n", namespace];
    assert.match(await succeed([...program, "status", ...where, "k"]), /^kv\b/);
  },
};

/** Lets each program that npm has linked into `bin` do its job. */
export async function assertProgramsWork(
  machine: Machine,
  bin: string,
  server: ApiServer,
): Promise<void> {
  const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { bin: object };
  assert.deepEqual(Object.keys(JOBS), Object.keys(manifest.bin));
  assert.deepEqual(globSync("**/bin/node", { cwd: dirname(bin) }), [], "npm has installed no Node");
  const namespace = server.name();
  await server.kubectl("create", "namespace", namespace);
  const sample = readFileSync(join(ROOT, "manifests/samples/cluster-smallest.yaml"), "utf8");
  const applied = await server.apply(sample, ["-n", namespace]);
  assert.equal(applied.code, 0, applied.stderr);
  for (const [name, job] of Object.entries(JOBS))
    await job(machine.command(machine.home, [join(bin, name)]), server, namespace);
}
