/**
 * A store that a release without value files wrote goes to format 2 and back while it serves.
 * `FORMAT_KILLS=50 FORMAT_KEYS=20000` kills the member more often, and in a longer conversion.
 */
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Prng } from "../../src/base/prng.ts";
import { Client } from "../../src/client/client.ts";
import { offlineHash, quorate } from "../released/programs.ts";
import { FORMAT_1_RELEASES } from "../support/releases.ts";
import { Cluster, commandOf, type Member } from "../support/cluster.ts";
import { assertFormat1, awaitFormat, recordedFormat, valueFiles } from "../support/store-format.ts";
import { run, until } from "../support/tools.ts";
import {
  NO_RELEASED_BUILD,
  type ReleasedBuild,
  unpackReleasedBuild,
} from "../support/released-build.ts";
import { PATIENT } from "../support/patient.ts";

const KILLS = Number(process.env["FORMAT_KILLS"] ?? 2);
const KEYS = Number(process.env["FORMAT_KEYS"] ?? 3_000);
const CALLERS = 50;
const KILL_AFTER_MS_MAX = 200;
/** Requests time out after two election timeouts, and a member alone elects itself at once. */
const PATIENT_MEMBER = "--election-timeout=30000";
const CURRENT = commandOf("quorate");

/** A member alone, and what it has acknowledged. */
class Subject {
  readonly cluster: Cluster;
  readonly random: Prng = new Prng(30);
  readonly #values = new Map<string, Buffer>();
  readonly member: Member;
  history = { hash: 0, hashRevision: 0 };

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.member = cluster.member(0);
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

  /** Leaves a compacted part, overwritten values and deletions in the history. */
  async fill(client: Client): Promise<void> {
    await this.write(client, KEYS / 2);
    const { revision } = await client.kv.delete({ prefix: "k1" });
    for (const key of this.#values.keys()) if (key.startsWith("k1")) this.#values.delete(key);
    await this.write(client, KEYS / 2);
    await client.kv.compact(revision - 1, { physical: true });
    await this.noteHash(client);
  }

  async noteHash(client: Client): Promise<void> {
    this.history = await client.maintenance.hashKv();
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

  /** Kills the member soon after its value files have changed, again and again. Then lets it finish. */
  async convert(format: number): Promise<void> {
    const { dataDir, clientUrl } = this.member;
    for (let kill = 0; kill < KILLS; kill++) {
      await using client = await this.start(CURRENT, `--store-format=${format}`);
      const files = valueFiles(dataDir).join();
      let isConverted = false;
      void awaitFormat(clientUrl, format).then(
        () => (isConverted = true),
        () => {},
      );
      await this.write(client, CALLERS);
      await until("a change", 1e5, () => isConverted || valueFiles(dataDir).join() !== files);
      await sleep(this.random.between(0, KILL_AFTER_MS_MAX));
      await this.member.stop("SIGKILL");
      if (recordedFormat(dataDir) === 1) assertFormat1(dataDir);
    }
    await using client = await this.start(CURRENT, `--store-format=${format}`);
    await this.assertIntact(client);
    await awaitFormat(clientUrl, format);
    await this.assertIntact(client);
    await this.noteHash(client);
    await this.member.stop("SIGTERM");
  }
}

/** The time of the last change of everything below `folder`, and the content of each file. */
function fingerprint(folder: string): unknown {
  return readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => {
    const path = join(folder, name);
    const found = statSync(path);
    const content = found.isFile() ? createHash("sha1").update(readFileSync(path)).digest() : null;
    return [name, found.mtimeMs, content];
  });
}

describe(
  "a store with large values that a release without value files wrote",
  { skip: NO_RELEASED_BUILD },
  () => {
    let builds: readonly ReleasedBuild[] = [];
    let last: readonly string[] = [];
    let subject: Subject;

    before(async () => {
      builds = FORMAT_1_RELEASES.map((release) => unpackReleasedBuild(release));
      last = builds.at(-1)?.command ?? [];
      subject = new Subject(await Cluster.prepare({ product: "quorate", members: 1 }));
      await using client = await subject.start(last);
      await subject.fill(client);
    });
    after(async () => {
      await subject.cluster.stop();
      for (const build of builds) build.remove();
    });

    it("keeps format 1 right after the upgrade", async () => {
      await using client = await subject.start(CURRENT);
      await subject.write(client, CALLERS);
      await subject.assertIntact(client);
      await subject.member.stop("SIGTERM");
      assertFormat1(subject.member.dataDir);
    });

    it("is converted to format 2, although the member is killed meanwhile", async () => {
      await subject.convert(2);
      assert.notDeepEqual(valueFiles(subject.member.dataDir), []);
    });

    it("is then rejected by each such release, which changes no file", async () => {
      const { dataDir, clientUrl, peerUrl } = subject.member;
      const urls = [`--listen-peer-urls=${peerUrl}`, `--listen-client-urls=${clientUrl}`];
      const serve = [`--data-dir=${dataDir}`, ...urls, `--advertise-client-urls=${clientUrl}`];
      const commands = builds.flatMap(({ command }) => [
        [...command, ...serve, "--corruption-repair"],
        [...command, "hashkv", `--data-dir=${dataDir}`],
      ]);
      commands.push([...last, "snapshot", "restore", dataDir, `--data-dir=${dataDir}-old`]);
      const files = fingerprint(dataDir);
      for (const command of commands) {
        const { code, stdout, stderr } = await run(command, PATIENT);
        assert.match(stdout + stderr, /FORMAT (has|names) store format 2/);
        assert.notEqual(code, 0);
      }
      assert.deepEqual(fingerprint(dataDir), files);
    });

    it("keeps format 2 in a copy, and in a forced cluster", async () => {
      const { dataDir } = subject.member;
      const copy = `${dataDir}-copy`;
      await quorate("snapshot", "restore", dataDir, `--data-dir=${copy}`, "--keep-revision");
      assert.equal(recordedFormat(copy), 2);
      assert.equal(await offlineHash("--data-dir", copy), subject.history.hash);
      await using client = await subject.start(CURRENT, "--force-new-cluster");
      assert.equal(recordedFormat(dataDir), 2);
      await subject.assertIntact(client);
    });

    it("is converted back, although the member is killed meanwhile, and the release serves it", async () => {
      await subject.convert(1);
      assertFormat1(subject.member.dataDir);
      assert.match(subject.member.logTail(), /"format":1,.*converted the store/);
      await using client = await subject.start(last);
      await subject.assertIntact(client);
      await subject.write(client, CALLERS);
    });
  },
);
