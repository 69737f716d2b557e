/** Runs `quorate archive` beside real members, and compares what it restores with the cluster. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openAgent, SERVE_FLAGS } from "../../node/cli/archive/serve.ts";
import { optionsOf, scanOptions } from "../../src/backup/program.ts";
import { captured } from "./transfer-commands.ts";
import { runArchive } from "../../node/cli/archive/commands.ts";
import type { ArchiveStatus } from "../../src/backup/archiver/state.ts";
import type { Lineage } from "../../src/backup/succession.ts";
import { LINEAGE_VARIABLE } from "../../src/backup/succession-notes.ts";
import { type Time, systemTime } from "../../src/process/time.ts";
import type { Logger } from "../../src/base/ports.ts";
import type { Client } from "../../src/client/client.ts";
import { type Cluster, commandOf, freePorts, OPERATOR } from "./cluster.ts";
import { run, Running, until, type Finished } from "./tools.ts";
import { withLibrary } from "./library-clients.ts";
import { withMembers } from "./members.ts";

const QUORATE = `--quorate=${commandOf("quorate").join(" ")}`;
const LIFETIME_MS = 600_000;

/** The flags and the environment that name a bucket and log in to it. */
export interface Bucket {
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
}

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

interface Started<Status> {
  readonly kill: () => Promise<void>;
  readonly status: () => Status;
}

/** Archives a cluster into a folder, or into a bucket. For a bucket it runs `quorate-operator archive`, as pods do. */
export class Archiver {
  readonly root: string;
  /** Gets each line that an archiver in this process logs. */
  onLog: (line: string) => void = () => {};
  readonly #cluster: Cluster;
  readonly #bucket: Bucket | null;
  readonly #keyFile: string;
  #keys: readonly string[] = [];
  readonly #kills: (() => Promise<void>)[] = [];

  constructor(cluster: Cluster, store?: string | Bucket) {
    this.#cluster = cluster;
    this.#bucket = typeof store === "object" ? store : null;
    this.root = typeof store === "string" ? store : join(cluster.folder, "archive");
    mkdirSync(this.root, { recursive: true });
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
    if (this.#bucket !== null) return [...this.#bucket.args, "--path=a/b/", "--cluster=kv"];
    const keys = `--encryption-key-file=${this.#keyFile}`;
    return ["--store=claim", `--claim-root=${this.root}`, "--cluster=kv", keys];
  }

  get #run(): readonly string[] {
    const endpoints = this.#cluster.members.map(({ clientUrl }) => clientUrl).join(",");
    return [...this.flags, `--endpoints=${endpoints}`, "--interval=1s"];
  }

  #spawn(args: readonly string[], timeoutMs = 60_000, lineage: Lineage = {}): Running {
    const program = this.#bucket === null ? commandOf("quorate") : [process.execPath, OPERATOR];
    const env = { ...this.#bucket?.environment, [LINEAGE_VARIABLE]: JSON.stringify(lineage) };
    return new Running([...program, "archive", ...args], { stdin: "", timeoutMs, env });
  }

  /** Starts `archive run` as a process, without waiting for it. Returns a function that kills it. */
  launch(port = 0, lineage: Lineage = {}): () => Promise<void> {
    const running = this.#spawn(
      ["run", ...this.#run, "--host=127.0.0.1", `--port=${port}`],
      LIFETIME_MS,
      lineage,
    );
    const kill = async (): Promise<void> => {
      running.child.kill("SIGKILL");
      await running.finished;
    };
    this.#kills.push(kill);
    return kill;
  }

  /** Like `launch`, but waits until the process answers. */
  async start(lineage: Lineage = {}): Promise<Started<Promise<ArchiveStatus>>> {
    const [port = 0] = await freePorts(1);
    const kill = this.launch(port, lineage);
    const status = async (): Promise<ArchiveStatus> =>
      (await (await fetch(`http://127.0.0.1:${port}/status`)).json()) as ArchiveStatus;
    await until("the archiver answers", 30_000, () => status().then(Boolean, () => false));
    return { kill, status };
  }

  /** Archives in this process, which begins sooner. */
  async open(
    time: Time = systemTime,
    ...flags: readonly string[]
  ): Promise<Started<ArchiveStatus>> {
    const abort = new AbortController();
    const { agent, state, close } = await openAgent(
      optionsOf(SERVE_FLAGS, scanOptions([...this.#run, ...flags])),
      {
        time,
        logger: this.#logger(),
        signal: abort.signal,
      },
    );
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
    const write = (fields: object, message: string): void => {
      const line = `${message} ${JSON.stringify(fields)}\n`;
      appendFileSync(`${this.root}.log`, line);
      this.onLog(line);
    };
    return { debug: write, info: write, warn: write, error: write };
  }

  /** Runs a command in this process, and returns its result. It must succeed. */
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

  async tryExtract(...flags: readonly string[]): Promise<Finished> {
    return await this.#spawn(["extract", ...this.flags, QUORATE, ...flags]).finished;
  }

  /** Runs a command as a process, and returns its result, which may describe a failure. */
  async tryResult(name: string, ...flags: readonly string[]): Promise<Record<string, unknown>> {
    const { stdout, stderr } = await this.#spawn([name, ...this.flags, ...flags]).finished;
    return stdout === "" ? { message: stderr } : (JSON.parse(stdout) as Record<string, unknown>);
  }

  /** Waits until it has a snapshot, and from then on every revision. */
  async untilRestorable(): Promise<void> {
    await until(
      "the archive can be restored",
      60_000,
      async () => {
        return typeof (await this.tryResult("status"))["restorableFrom"] === "string";
      },
      500,
    );
  }

  /** Restores the data of `moment` into `folder`, and compares their hash. */
  async compare({ revision, compactRevision, hash }: Moment, folder: string): Promise<void> {
    mkdirSync(folder);
    const target = `--to-revision=${revision}`;
    const found = await this.tryResult("fetch", `--dir=${join(folder, "archive")}`, target);
    assert.equal(found["kind"], "archiveFetch", String(found["message"]));
    const quorate = async (...args: readonly string[]): Promise<Record<string, unknown>> => {
      const { stdout, stderr } = await run([...commandOf("quorate"), ...args, "--output=json"]);
      assert.notEqual(stdout, "", stderr);
      return JSON.parse(stdout) as Record<string, unknown>;
    };
    const dataDir = `--data-dir=${join(folder, "data")}`;
    const log = `--log=${String(found["log"])}`;
    await quorate(
      "snapshot",
      "restore",
      String(found["base"]),
      log,
      target,
      dataDir,
      "--keep-revision",
    );
    const compacted = compactRevision > 0 ? [`--compact-revision=${compactRevision}`] : [];
    const restored = await quorate("hashkv", dataDir, `--rev=${revision}`, ...compacted);
    assert.equal(restored["hash"], hash, `revision ${revision}`);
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
