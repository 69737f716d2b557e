// @slow
/** Maintenance.Snapshot with a client that does not read, and with a damaged store. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MemberClient, pauseAfterFirst, statusOf } from "../../../../support/client.ts";
import { freePorts } from "../../../../support/cluster.ts";
import { EtcdFile } from "../../../../../src/etcd-files/import.ts";
import { MemberStats } from "../../../../../node/base/stats/stats.ts";
import { SnapshotStreams } from "../../../../../node/server/rpc/handlers/snapshot.ts";
import { Maintenance } from "../../../../../src/api/gen/methods.ts";
import { Bucket } from "../../../../../src/backend/buckets.ts";
import { toRecordKey } from "../../../../../src/backend/record.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import { Client } from "../../../../../src/client/client.ts";
import { defaultLimits } from "../../../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../../../src/grpc/server.ts";
import { type Revision, toRevisionKey } from "../../../../../src/mvcc/revision.ts";
import { THREAD_BYTES_MIN } from "../../../../../src/process/sha256.ts";
import { until } from "../../../../support/tools.ts";
import { openValueFiles } from "../../../../support/value-files.ts";
import { databaseOf, withDigest } from "../../../../support/fixtures/offline.ts";
import { sourceOf } from "../../../../support/fixtures/bbolt.ts";
import { MachineFixture } from "../../../../support/fixtures/state-machine.ts";
import { PATIENT } from "../../../../support/patient.ts";

const DEADLINE_EXCEEDED = 4;
const DATA_LOSS = 15;

/** Starts a server with this method only, and stops it after `body`. */
async function serving(
  fixture: MachineFixture,
  stallMs: number,
  body: (client: MemberClient, warnings: readonly string[]) => Promise<void>,
): Promise<void> {
  const { machine } = fixture;
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text) };
  const identity = { memberId: 1n };
  const replica = { identity, machine, logger, leader: () => 1n, stats: new MemberStats() };
  const streams = new SnapshotStreams(stallMs);
  const server = new GrpcServer({
    router: new Map([
      [
        Maintenance.snapshot.path,
        { kind: "serverStream" as const, open: (call) => streams.open({ replica }, call) },
      ],
    ]),
    http: null,
    limits: defaultLimits,
    observer: null,
    onError: (error) => assert.fail(String(error)),
  });
  const [port = 0] = await freePorts(1);
  await server.listen({ host: "127.0.0.1", port }, null);
  const client = new MemberClient(`127.0.0.1:${port}`);
  try {
    await body(client, warnings);
  } finally {
    client.close();
    await server.close();
  }
}

describe("Maintenance.Snapshot", () => {
  it("begins with the position in the log that its data have", async () => {
    const fixture = await MachineFixture.open();
    for (let at = 0; at < 60; at++) fixture.put(`key${at}`, "v".repeat(5_000));
    await serving(fixture, 1000, async ({ endpoint }) => {
      await using client = new Client({ endpoints: [endpoint], ...PATIENT });
      const found = new Set<string>();
      for await (const { logIndex, logTerm } of client.maintenance.snapshot())
        found.add(`${logIndex} in term ${logTerm}`);
      assert.deepEqual([...found], ["60 in term 1", "0 in term 0"]);
    });
  });

  it("names the cluster version that its data have, although that changes at once", async () => {
    const fixture = await MachineFixture.open();
    fixture.put("key");
    const { buffer } = fixture.machine;
    const takeView = buffer.sealedView.bind(buffer);
    buffer.sealedView = async () => {
      const sealed = await takeView();
      fixture.apply({ kind: "clusterVersion", value: { version: "3.7.0" } });
      return sealed;
    };
    await serving(fixture, 1000, async ({ endpoint }) => {
      await using client = new Client({ endpoints: [endpoint], ...PATIENT });
      const pieces: Uint8Array[] = [];
      for await (const { bytes } of client.maintenance.snapshot()) pieces.push(Buffer.from(bytes));
      const reading = await (await EtcdFile.open(sourceOf(Buffer.concat(pieces)))).read();
      await Array.fromAsync(reading.records());
      const { index, clusterVersion } = reading.facts();
      assert.deepEqual([index, clusterVersion], [1, "3.6.0"]);
    });
  });

  it("has the records of value files as they were at its beginning, although a compaction deletes the files", async () => {
    await using files = await openValueFiles(4 * 1024 * 1024);
    const [plain, fixture] = [await MachineFixture.open(), await MachineFixture.open(files)];
    // Enough for the thread that computes the checksum.
    for (let at = 0; at < 360; at++) {
      const value = `${at},`.repeat(at % 2 === 0 ? 10 : 80 * at + 15_000);
      for (const each of [plain, fixture]) each.put(`key${at % 3}`, value);
    }
    const expected = withDigest(await databaseOf(plain, "3.6.0"));
    assert.ok(expected.length > THREAD_BYTES_MIN);
    const { buffer, store } = fixture.machine;
    const sealed = await buffer.sealedView();
    buffer.sealedView = () => Promise.resolve(sealed);
    fixture.compact(360);
    await until("the compaction", 30_000, () => !store.isCompacting);
    await buffer.drain();
    await files.above.compact(Uint8Array.of(0), null);
    assert.equal(files.above.values.sizeOf(3, 0), -1);
    await serving(fixture, 10_000, async ({ endpoint }) => {
      await using client = new Client({ endpoints: [endpoint], ...PATIENT });
      const pieces: Uint8Array[] = [];
      for await (const { bytes } of client.maintenance.snapshot()) pieces.push(Buffer.from(bytes));
      assert.ok(Buffer.concat(pieces).equals(expected));
    });
  });

  it("ends the call of a client that does not read", async () => {
    const fixture = await MachineFixture.open();
    for (let at = 0; at < 200; at++) fixture.put(`key${at}`, "v".repeat(50_000));
    await serving(fixture, 100, async (client, warnings) => {
      const stream = client.open("Maintenance/Snapshot");
      const ended = new Promise((resolve) => stream.once("error", resolve));
      stream.write({});
      stream.end();
      await pauseAfterFirst(stream);
      await until("the server gives up", 30_000, () => warnings.length > 0);
      stream.resume(); // the status comes after what was sent
      assert.equal(statusOf(await ended), DEADLINE_EXCEEDED);
    });
  });

  it("fails if the store has lost a record, and sends no checksum", async () => {
    const fixture = await MachineFixture.open();
    for (let at = 0; at < 50; at++) fixture.put(`key${at}`, "v");
    await fixture.machine.buffer.drain();
    const lost = toRecordKey(Bucket.keys, toRevisionKey(20 as Revision, 0, false));
    await fixture.backend.commit([{ type: "del", key: lost }]);
    await serving(fixture, 1000, async (client) => {
      const stream = client.open("Maintenance/Snapshot");
      let bytes = 0;
      stream.on("data", ({ blob }: { blob: Buffer }) => (bytes += blob.length));
      const ended = new Promise((resolve) => stream.once("error", resolve));
      stream.write({});
      stream.end();
      assert.equal(statusOf(await ended), DATA_LOSS);
      assert.equal(bytes % 512, 0);
    });
  });
});
