/** A leader with data, and a learner that copies it through a link which the test controls. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { Client, compare, op } from "../../src/client/client.ts";
import { Cluster, type ClusterOptions, freePorts, type Member } from "../support/cluster.ts";
import { type Link, PeerProxy } from "../support/peer-proxy.ts";
import { until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { awaitCaughtUp, changeMembers, readAll, withClient } from "../support/members.ts";

export const MIB: number = 1024 * 1024;
export const WAIT_MS = 180_000;
/** The log keeps next to nothing, unless somebody needs it. */
export const SHORT_LOG: readonly string[] = [
  "--snapshot-catchup-entries=10",
  `--wal-segment-bytes=${4 * MIB}`,
];
/** What `fill` writes is larger than this, and than all that a sender has in flight. */
export const FILLED_BYTES: number = 12 * MIB;

/** Writes large values, which go to value files, between small ones, which do not. */
export async function fill(client: Client): Promise<void> {
  for (let round = 0; round < 40; round++) {
    const puts = Array.from({ length: 100 }, (_, at) =>
      op.put(`k${round}-${at}`, randomBytes(at % 10 === 0 ? 30_000 : 200)),
    );
    await client.kv
      .txn()
      .do(...puts)
      .commit();
  }
}

/** Adds entries of 1 MiB to the log, and a quarter of that to the store, which is flushed by its own bytes. */
export async function growLog(client: Client, entries: number): Promise<void> {
  const unused = op.put("unused", Buffer.alloc(0.75 * MIB));
  for (let at = 0; at < entries; at++)
    await client.kv
      .txn()
      .if(compare.missing("unused"))
      .do(op.put("grown", Buffer.alloc(0.25 * MIB, at)))
      .else(unused)
      .commit();
}

export class CopyPair {
  readonly leader: Member;
  readonly learner: Member;
  readonly client: Client;
  /** From the leader to the learner. */
  readonly link: Link;
  learnerDir: string;
  learnerFlags: readonly string[] = [];
  readonly #port: number;
  #learnerId: unknown = null;

  /** Starts and fills the leader, and stops both members after `body`. */
  static async use(
    options: Pick<ClusterOptions, "command" | "flags">,
    body: (pair: CopyPair, cluster: Cluster) => Promise<void>,
  ): Promise<void> {
    const cluster = await Cluster.start({ product: "quorate", members: 1, ...options });
    await cluster.use(async () => {
      const [port = 0] = await freePorts(1);
      const proxy = new PeerProxy(cluster.members);
      try {
        await proxy.listen(await cluster.prepareMember(), port);
        const pair = new CopyPair(cluster, proxy, port);
        await using client = pair.client;
        await fill(client);
        await body(pair, cluster);
      } finally {
        proxy.close();
      }
    });
  }

  private constructor(cluster: Cluster, proxy: PeerProxy, port: number) {
    this.leader = cluster.member(0);
    this.learner = cluster.member(1);
    this.learnerDir = this.learner.dataDir;
    this.link = proxy.link(this.leader, this.learner);
    this.#port = port;
    const endpoints = [this.leader.clientUrl];
    this.client = new Client({ endpoints, timeoutMs: WAIT_MS, attemptTimeoutMs: WAIT_MS });
  }

  /** Does not wait for the copy. */
  async join(): Promise<void> {
    const request = { peerURLs: [this.learner.peerUrl], isLearner: true };
    const { member } = await changeMembers(this.leader, "MemberAdd", request);
    this.#learnerId = (member as { ID: unknown }).ID;
    this.startLearner();
  }

  startLearner(): void {
    const initial = [this.leader, this.learner].map(({ name, peerUrl }) => `${name}=${peerUrl}`);
    this.learner.start(initial.join(","), "existing", [
      `--listen-peer-urls=http://127.0.0.1:${this.#port}`,
      `--data-dir=${this.learnerDir}`,
      ...this.learnerFlags,
    ]);
  }

  /** Removes the learner with its data and its log file. */
  async leave(): Promise<void> {
    await this.learner.stop("SIGKILL");
    await changeMembers(this.leader, "MemberRemove", { ID: this.#learnerId });
    for (const path of [this.learnerDir, this.learner.logFile]) rmSync(path, { recursive: true });
  }

  /** Calls `act` once, when the byte at `offset` of a connection to the learner is about to cross. Only a snapshot gets far. */
  async atByte(offset: number, act: Interference): Promise<void> {
    let isDone = false;
    this.link.onBytes = (bytes, source) => {
      if (isDone || source.bytesRead <= offset) return;
      isDone = true;
      act(bytes.subarray(Math.max(0, offset - source.bytesRead + bytes.length)), source);
    };
    await until(`byte ${offset} of a snapshot is sent`, WAIT_MS, () => isDone);
  }

  /** Waits for the learner, which must then have the leader's data without having repaired itself. Stops it. */
  async assertSameData(): Promise<void> {
    const { leader, learner } = this;
    await awaitCaughtUp(learner, leader, WAIT_MS);
    const all = { key: Buffer.of(0), rangeEnd: Buffer.of(0), serializable: true };
    const { kvs } = await withClient(learner, (client) => client.call("KV/Range", all, WAIT_MS));
    const expected = await withClient(leader, readAll);
    const rows = kvs as readonly { key: Buffer; value: Buffer }[];
    const right = rows.filter(
      ({ key, value }) => expected.get(key.toString()) === value.toString("base64"),
    );
    assert.deepEqual([rows.length, right.length], [expected.size, expected.size]);
    assert.ok(!learner.hasLogged(/rebuilding this member/), learner.logTail());
    // A learner does not serve HashKV.
    await learner.stop("SIGTERM");
    const { hash } = await this.client.maintenance.hashKv();
    const offline = await command(["hashkv", `--data-dir=${this.learnerDir}`, "--output=json"]);
    assert.equal(offline.code, 0, offline.stderr);
    assert.equal((JSON.parse(offline.stdout) as { hash: number }).hash, hash);
  }
}

type Interference = Link["onBytes"];
