/** A folder in which shell scripts find `etcd`, `etcdctl` and `etcdutl`: etcd's own, or links to Quorate. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { ETCD_PROGRAMS } from "../../../node/base/runtime/program.ts";
import { commandOf, freePorts, type Product } from "../../support/cluster.ts";
import { type Finished, run, Running, tool, until } from "../../support/tools.ts";

const PORT_NAMES = ["C1", "P1", "C2", "P2", "M1"] as const;

export class Machine implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), "quorate-machine-"));
  /** For all later scripts. $C1, $P1, $C2, $P2 and $M1 are free addresses for clients, peers and metrics. */
  readonly env: Record<string, string>;
  /** What must be the same with both products. */
  readonly seen: string[] = [];
  readonly #members: Running[] = [];

  static async open(product: Product): Promise<Machine> {
    return new Machine(product, await freePorts(PORT_NAMES.length));
  }

  private constructor(product: Product, ports: readonly number[]) {
    const bin = join(this.folder, "bin");
    mkdirSync(bin);
    const quorate = commandOf("quorate");
    const links = mkdtempSync(join(this.folder, "links-"));
    for (const name of ETCD_PROGRAMS) {
      // Quorate's main file is not executable by itself.
      const link = join(links, name);
      symlinkSync(product === "etcd" ? tool(name) : resolve(quorate.at(-1) ?? ""), link);
      const command = product === "etcd" ? `-a ${name} ${link}` : quorate.with(-1, link).join(" ");
      writeFileSync(join(bin, name), `#!/bin/bash\nexec ${command} "$@"\n`, { mode: 0o755 });
    }
    this.env = {
      PATH: `${bin}:${process.env["PATH"]}`,
      ...Object.fromEntries(PORT_NAMES.map((name, at) => [name, `127.0.0.1:${ports[at]}`])),
    };
  }

  run(script: string): Promise<Finished> {
    return run(["bash", "-o", "pipefail", "-ec", script], {
      cwd: this.folder,
      env: this.env,
      timeoutMs: 120_000,
    });
  }

  /** The script must end with `code`. Its output is compared. */
  async sh(script: string, code = 0): Promise<string> {
    const { stdout, stderr, code: actual } = await this.run(script);
    assert.equal(actual, code, `${script}\n${stdout}${stderr}`);
    this.seen.push(`$ ${script}\n${this.#plain(stdout)}`);
    return stdout;
  }

  /** Starts a member, and waits until the script `ready` succeeds. */
  async start(command: string, ready: string): Promise<Running> {
    const options = { cwd: this.folder, env: this.env, timeoutMs: 600_000 };
    const member = new Running(
      ["bash", "-c", `exec env ${command.replaceAll("\n", " ")}`],
      options,
    );
    this.#members.push(member);
    const isReady = async (): Promise<boolean> => {
      assert.equal(member.child.exitCode, null, member.stderr);
      return (await this.run(ready)).code === 0;
    };
    await until(`${command} is ready`, 90_000, isReady, 200);
    return member;
  }

  async stop(member: Running, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    member.child.kill(signal);
    await member.finished;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#members.map((member) => this.stop(member, "SIGKILL")));
    rmSync(this.folder, { recursive: true, force: true });
  }

  #plain(text: string): string {
    return PORT_NAMES.reduce((all, name) => all.replaceAll(this.env[name] ?? "", `$${name}`), text)
      .replace(/ *\b[\da-f]{12,16}\b/g, " <id>")
      .replace(/\b[\d.]+[µm]?s\b/g, "<time>");
  }
}

/** Runs the same scripts with etcd and with Quorate, and compares their outputs. */
export async function onBoth(scripts: (machine: Machine) => Promise<void>): Promise<void> {
  const seenWith = async (product: Product): Promise<string> => {
    await using machine = await Machine.open(product);
    await scripts(machine);
    return machine.seen.join("\n");
  };
  const expected = await seenWith("etcd");
  assert.equal(await seenWith("quorate"), expected);
}
