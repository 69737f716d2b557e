/** Runs `quorate-operator archive` as pods do, and compares what it restores with the cluster. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Client } from "../../../src/client/client.ts";
import { commandOf } from "../../support/cluster.ts";
import { run, Running, until } from "../../support/tools.ts";

const MAIN = fileURLToPath(new URL("../../../operator/main.ts", import.meta.url));

/** What a cluster had at a revision. */
export interface Moment {
  readonly revision: number;
  readonly compactRevision: number;
  readonly hash: number;
}

export async function currentMoment(client: Client): Promise<Moment> {
  const { hash, hashRevision, compactRevision } = await client.maintenance.hashKv();
  return { hash, revision: hashRevision, compactRevision };
}

export class Archive {
  readonly #args: readonly string[];
  readonly #env: Readonly<Record<string, string>>;

  /** `storage`: flags and environment that name the bucket and log in to it. */
  constructor(storage: {
    readonly args: readonly string[];
    readonly environment: Readonly<Record<string, string>>;
  }) {
    this.#args = [...storage.args, "--path=a/b/", "--cluster=kv"];
    this.#env = storage.environment;
  }

  #command(name: string, flags: readonly string[]): readonly string[] {
    return [process.execPath, MAIN, "archive", name, ...this.#args, ...flags];
  }

  /** Archives until it is killed. */
  start(urls: readonly string[], timeoutMs: number, ...flags: readonly string[]): Running {
    const all = [`--endpoints=${urls.join(",")}`, "--interval=1s", ...flags];
    return new Running(this.#command("run", all), { timeoutMs, env: this.#env });
  }

  async result(
    name: string,
    ...flags: readonly string[]
  ): Promise<Readonly<Record<string, unknown>>> {
    const options = { env: this.#env, timeoutMs: 60_000 };
    const { stdout, stderr } = await run(this.#command(name, flags), options);
    return JSON.parse(stdout || `{"message":${JSON.stringify(stderr)}}`) as Record<string, unknown>;
  }

  /** Waits until it has a snapshot, and from then on every revision. */
  async untilRestorable(): Promise<void> {
    await until("the archive can be restored", 60_000, async () => {
      return typeof (await this.result("status"))["restorableFrom"] === "string";
    });
  }

  /** Restores the data of `moment` into `folder`, and compares their hash. */
  async compare({ revision, compactRevision, hash }: Moment, folder: string): Promise<void> {
    mkdirSync(folder);
    const target = `--to-revision=${revision}`;
    const found = await this.result("fetch", `--dir=${join(folder, "archive")}`, target);
    assert.equal(found["kind"], "archiveFetch", String(found["message"]));
    const quorate = async (...args: readonly string[]): Promise<Record<string, unknown>> => {
      const { stdout, stderr } = await run([...commandOf("quorate"), ...args, "--output=json"]);
      assert.notEqual(stdout, "", stderr);
      return JSON.parse(stdout) as Record<string, unknown>;
    };
    const dataDir = `--data-dir=${join(folder, "data")}`;
    const log = `--log=${String(found["log"])}`;
    await quorate("snapshot", "restore", String(found["base"]), log, target, dataDir);
    const compacted = compactRevision > 0 ? [`--compact-revision=${compactRevision}`] : [];
    const restored = await quorate("hashkv", dataDir, `--rev=${revision}`, ...compacted);
    assert.equal(restored["hash"], hash, `revision ${revision}`);
  }
}
