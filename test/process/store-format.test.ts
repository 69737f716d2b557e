/**
 * A store in format 1 is converted while it serves, and members of 0.5.0 work with the result. `FORMAT_KILLS=50` kills the member
 * more often.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Prng } from "../../src/base/prng.ts";
import { Client } from "../../src/client/client.ts";
import { offlineHash, quorate } from "../released/programs.ts";
import { Cluster, commandOf, type Member } from "../support/cluster.ts";
import { storeOf } from "../support/damage.ts";
import { type History, KEYS, unpackFormat1 } from "../support/format-1-store.ts";
import { assertFormat1, awaitFormat, recordedFormat, valueFiles } from "../support/store-format.ts";
import { until } from "../support/tools.ts";
import {
  NO_RELEASED_BUILD,
  type ReleasedBuild,
  unpackReleasedBuild,
} from "../support/released-build.ts";
import { PATIENT } from "../support/patient.ts";

const KILLS = Number(process.env["FORMAT_KILLS"] ?? 2);
const KILLER = join(import.meta.dirname, "kill-at-value-file-preload.ts");
const CALLERS = 50;
const KILL_AFTER_MS_MAX = 200;
/** Requests time out after two election timeouts, and a member alone elects itself at once. */
const PATIENT_MEMBER = "--election-timeout=30000";
const CURRENT = commandOf("quorate");

/** A member alone that begins with the recorded store in format 1, and what it has acknowledged. */
class Subject implements AsyncDisposable {
  readonly cluster: Cluster;
  readonly random: Prng = new Prng(30);
  readonly #values: Map<string, Buffer>;
  readonly member: Member;
  history: History;

  static async create(): Promise<Subject> {
    return new Subject(await Cluster.prepare({ product: "quorate", members: 1 }));
  }

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.member = cluster.member(0);
    const { values, history } = unpackFormat1(this.member);
    this.#values = values;
    this.history = history;
    assertFormat1(this.member.dataDir);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster.stop();
  }

  /** Stops the member if it runs, and starts it with `command`. */
  async start(command: readonly string[], ...flags: readonly string[]): Promise<Client> {
    await this.member.stop("SIGTERM");
    this.member.command = command;
    this.member.start(this.cluster.initialCluster, "new", [PATIENT_MEMBER, ...flags]);
    await this.member.awaitHealthy();
    return new Client({ endpoints: [this.member.endpoint], ...PATIENT });
  }

  /** Overwrites random keys, some of them with values too small for a value file. */
  async write(client: Client, count: number): Promise<void> {
    for (let done = 0; done < count; done += CALLERS) {
      const keys = new Set(
        Array.from({ length: CALLERS }, () => `k${this.random.between(0, KEYS)}`),
      );
      const puts = Array.from(keys, async (key) => {
        const value = randomBytes(this.random.between(1, 10_000));
        await client.kv.put(key, value);
        this.#values.set(key, value);
      });
      await Promise.all(puts);
    }
  }

  async assertIntact(client: Client): Promise<void> {
    const { hash } = await client.maintenance.hashKv({ revision: this.history.hashRevision });
    assert.equal(hash, this.history.hash);
    const { rows } = await client.kv.getAll({ prefix: "k" });
    const wrong = rows.filter(
      ({ keyText, value }) => this.#values.get(keyText)?.equals(value) !== true,
    );
    assert.deepEqual([rows.length, wrong.length], [this.#values.size, 0]);
  }

  /** Kills the member soon after its value files have changed. */
  async killSoon(): Promise<void> {
    const { dataDir, clientUrl } = this.member;
    await using client = await this.start(CURRENT);
    await this.write(client, CALLERS);
    const files = valueFiles(dataDir).join();
    let isConverted = false;
    void awaitFormat(clientUrl, 2).then(
      () => (isConverted = true),
      () => {},
    );
    await until("a change", 1e5, () => isConverted || valueFiles(dataDir).join() !== files);
    await sleep(this.random.between(0, KILL_AFTER_MS_MAX));
    await this.member.stop("SIGKILL");
  }

  /** Runs `command` until it has converted two value files, in either direction, and is killed. */
  async killHalfway(command: readonly string[], ...flags: readonly string[]): Promise<void> {
    const { member, cluster } = this;
    member.command = ["env", `NODE_OPTIONS=--import=${KILLER}`, ...command];
    member.start(cluster.initialCluster, "new", [PATIENT_MEMBER, ...flags]);
    await until("the member is killed", 1e5, () => !member.running);
    const isSeparated = existsSync(join(storeOf(member.dataDir), "SEPARATED"));
    assert.ok(!isSeparated && valueFiles(member.dataDir).length > 0, member.logTail());
    assert.equal(recordedFormat(member.dataDir), 2);
  }

  /** Lets `command` complete the conversion to `format`, and checks the data before and after it. */
  async convert(
    format: number,
    command: readonly string[],
    ...flags: readonly string[]
  ): Promise<void> {
    await using client = await this.start(command, ...flags);
    await this.assertIntact(client);
    await this.write(client, CALLERS);
    await awaitFormat(this.member.clientUrl, format);
    await this.assertIntact(client);
    this.history = await client.maintenance.hashKv();
    await this.member.stop("SIGTERM");
  }
}

describe("a recorded store in format 1", () => {
  it("is converted, although the member is killed meanwhile, and its flag says 1", async () => {
    await using subject = await Subject.create();
    for (let kill = 0; kill < KILLS; kill++) await subject.killSoon();
    await subject.convert(2, CURRENT, "--store-format=1");
    assert.ok(valueFiles(subject.member.dataDir).length > 2);
    assert.ok(subject.member.hasLogged(/--store-format is accepted, but has no effect/));
  });

  it("is not converted by offline commands, and keeps its data in a copy and in a forced cluster", async () => {
    await using subject = await Subject.create();
    const { dataDir } = subject.member;
    const copy = `${dataDir}-copy`;
    await quorate("snapshot", "restore", dataDir, `--data-dir=${copy}`, "--keep-revision");
    assertFormat1(dataDir);
    await quorate("ctl", "defrag", `--data-dir=${copy}`);
    assert.deepEqual([recordedFormat(copy), valueFiles(copy)], [2, []]);
    assert.equal(await offlineHash("--data-dir", copy), subject.history.hash);
    await subject.convert(2, CURRENT, "--force-new-cluster");
  });
});

describe("0.5.0 and this release", { skip: NO_RELEASED_BUILD }, () => {
  let released: ReleasedBuild;
  before(() => (released = unpackReleasedBuild("f4af8784")));
  after(() => released.remove());

  it("each serve a store that the other has left in the middle of a conversion", async () => {
    await using subject = await Subject.create();
    await subject.killHalfway(CURRENT);
    await subject.convert(2, released.command);
    await subject.killHalfway(released.command, "--store-format=1");
    await subject.convert(2, CURRENT);
    await subject.convert(1, released.command, "--store-format=1");
    assertFormat1(subject.member.dataDir);
  });

  it("send each other snapshots, although 0.5.0 keeps format 1", async () => {
    const inFormat1 = [...released.command, "--store-format=1"];
    for (const [sender, receiver] of [
      [inFormat1, CURRENT],
      [CURRENT, inFormat1],
    ] as const) {
      await using cluster = await Cluster.start({
        product: "quorate",
        members: 1,
        command: sender,
        flags: [PATIENT_MEMBER],
      });
      await using client = new Client({ endpoints: [cluster.member(0).endpoint], ...PATIENT });
      const values = Array.from({ length: 50 }, () => randomBytes(4_000));
      await Promise.all(values.map((value, at) => client.kv.put(`k${100 + at}`, value)));
      const joined = await cluster.prepareMember();
      joined.command = receiver;
      await client.cluster.add([joined.peerUrl], { learner: true });
      cluster.join(joined);
      const here = { endpoint: joined.endpoint, serializable: true };
      await until("the new member has the data", PATIENT.timeoutMs, async () => {
        const found = await client.kv.get("k100", { ...here, timeoutMs: 1_000 }).catch(() => null);
        return found !== null;
      });
      const { rows } = await client.kv.range({ prefix: "k" }, here);
      assert.deepEqual(
        rows.map(({ value }) => Buffer.from(value)),
        values,
      );
      if (receiver === inFormat1) assertFormat1(joined.dataDir);
      else {
        assert.deepEqual(
          [recordedFormat(joined.dataDir), valueFiles(joined.dataDir).length],
          [2, 1],
        );
        assert.ok(!joined.hasLogged(/converting the store/));
      }
    }
  });
});

it("a downgrade lowers the storage version, and leaves the store in format 2", async () => {
  await using cluster = await Cluster.start({
    product: "quorate",
    members: 1,
    flags: [PATIENT_MEMBER],
  });
  const { endpoint, dataDir } = cluster.member(0);
  await using client = new Client({ endpoints: [endpoint], ...PATIENT });
  const awaitVersion = (version: string): Promise<unknown> =>
    until(`the storage version is ${version}`, PATIENT.timeoutMs, async () => {
      return (await client.maintenance.status()).storageVersion === version;
    });
  await awaitVersion("3.7.0");
  await client.kv.put("k", randomBytes(4_000));
  await client.maintenance.downgrade("enable", "3.6");
  await awaitVersion("3.6.0");
  await client.maintenance.defragment();
  assert.deepEqual([recordedFormat(dataDir), valueFiles(dataDir).length], [2, 1]);
});
