/** Runs `quorate archive` beside real members. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openAgent } from "../../src/backup/archiver/serve.ts";
import { transferOptions, captured } from "../support/transfer-commands.ts";
import { runArchive } from "../../src/backup/archiver/commands.ts";
import type { ArchiveStatus } from "../../src/backup/archiver/state.ts";
import { type Time, systemTime } from "../../src/process/time.ts";
import type { Logger } from "../../src/base/ports.ts";
import type { Client } from "../../src/client/client.ts";
import { type Cluster, commandOf, freePorts } from "../support/cluster.ts";
import { run, Running, until } from "../support/tools.ts";
import { withLibrary } from "./client/support.ts";
import { withMembers } from "./support.ts";

const QUORATE = `--quorate=${commandOf("quorate").join(" ")}`;

interface Started<Status> {
  readonly kill: () => Promise<void>;
  readonly status: () => Status;
}

/** Archives a cluster into a folder. */
export class Archiver {
  readonly root: string;
  readonly #cluster: Cluster;
  readonly #keyFile: string;
  #keys: readonly string[] = [];
  readonly #kills: (() => Promise<void>)[] = [];

  constructor(cluster: Cluster, root = join(cluster.folder, "archive")) {
    this.#cluster = cluster;
    this.root = root;
    mkdirSync(root, { recursive: true });
    this.#keyFile = join(cluster.folder, "archive.keys");
    this.addKey();
  }

  /** What is stored from now on is encrypted with a new key. */
  addKey(): void {
    const keys = [randomBytes(32).toString("base64"), ...this.#keys];
    writeFileSync(this.#keyFile, keys.join("\n"));
    this.#keys = keys;
  }

  /** The flags that name the archive. */
  get flags(): readonly string[] {
    const keys = `--encryption-key-file=${this.#keyFile}`;
    return ["--store=claim", `--claim-root=${this.root}`, "--cluster=kv", keys];
  }

  get #run(): readonly string[] {
    const endpoints = this.#cluster.members.map(({ clientUrl }) => clientUrl).join(",");
    return [...this.flags, `--endpoints=${endpoints}`, "--interval=1s"];
  }

  /** Starts `archive run` as a process. */
  async start(): Promise<Started<Promise<ArchiveStatus>>> {
    const [port = 0] = await freePorts(1);
    const flags = [...this.#run, "--host=127.0.0.1", `--port=${port}`];
    const running = new Running([...commandOf("quorate"), "archive", "run", ...flags], {
      timeoutMs: 120_000,
    });
    const status = async (): Promise<ArchiveStatus> =>
      (await (await fetch(`http://127.0.0.1:${port}/status`)).json()) as ArchiveStatus;
    await until("the archiver answers", 30_000, () => status().then(Boolean, () => false));
    const kill = async (): Promise<void> => {
      running.child.kill("SIGKILL");
      await running.finished;
    };
    this.#kills.push(kill);
    return { kill, status };
  }

  /** Archives in this process, which begins sooner. */
  async open(
    time: Time = systemTime,
    ...flags: readonly string[]
  ): Promise<Started<ArchiveStatus>> {
    const abort = new AbortController();
    const { agent, state, close } = await openAgent(transferOptions([...this.#run, ...flags]), {
      time,
      logger: this.#logger(),
      signal: abort.signal,
    });
    const ended = agent.run().finally(close);
    const kill = async (): Promise<void> => {
      abort.abort(new Error("the test has ended"));
      await ended;
    };
    this.#kills.push(kill);
    return { kill, status: () => state.status() };
  }

  /** Writes to a file beside the members' logs, which are kept if the test fails. */
  #logger(): Logger {
    const write = (fields: object, message: string): void =>
      appendFileSync(`${this.root}.log`, `${message} ${JSON.stringify(fields)}\n`);
    return { debug: write, info: write, warn: write, error: write };
  }

  /** Runs a command that prints a result. */
  async result(name: string, ...flags: readonly string[]): Promise<Record<string, unknown>> {
    const args = [name, ...this.flags, QUORATE, ...flags];
    const { code, result } = await captured(runArchive, args);
    assert.equal(code, 0, JSON.stringify(result));
    return result;
  }

  /** Returns the lines of `archive extract`. */
  async extract(...flags: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.tryExtract(...flags);
    assert.equal(code, 0, stderr);
    return stdout;
  }

  async tryExtract(...flags: readonly string[]): ReturnType<typeof run> {
    const command = [...commandOf("quorate"), "archive", "extract", ...this.flags, QUORATE];
    return await run([...command, ...flags], { timeoutMs: 60_000 });
  }

  async stop(): Promise<void> {
    await Promise.all(this.#kills.map((kill) => kill()));
  }
}

export async function withArchiver(
  flags: readonly string[],
  body: (archiver: Archiver, client: Client, cluster: Cluster) => Promise<void>,
): Promise<void> {
  await withMembers(1, flags, async (cluster) => {
    const archiver = new Archiver(cluster);
    try {
      await withLibrary({ endpoints: [cluster.member(0).endpoint] }, (client) =>
        body(archiver, client, cluster),
      );
    } finally {
      await archiver.stop();
    }
  });
}

export async function putMany(
  client: Client,
  prefix: string,
  count: number,
  bytes = 10,
): Promise<number> {
  let revision = 0;
  for (let at = 0; at < count; at++)
    ({ revision } = await client.kv.put(`${prefix}${at}`, Buffer.alloc(bytes, at)));
  return revision;
}
