/** Snapshots from a member that answers health checks, but whose disk is slow or hangs. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { snapshotPieces } from "../../../../src/backup/transfer/source.ts";
import { encodeSnapshotResponse, snapshotResponse } from "../../../../src/api/gen/maintenance.ts";
import { Maintenance } from "../../../../src/api/gen/methods.ts";
import { Client, type SnapshotPiece } from "../../../../src/client/client.ts";
import { defaultLimits } from "../../../../src/grpc/limits.ts";
import { GrpcServer } from "../../../../src/grpc/server.ts";
import { type Method, type StreamCall, Status } from "../../../../src/grpc/service.ts";

const IDLE_MS = 200;
const LARGE_BYTES = 2 ** 40;
const PIECE = encodeSnapshotResponse({ ...snapshotResponse(), blob: Buffer.from("piece") });
const { signal } = new AbortController();

async function withMember(
  sizeBytes: number,
  send: (call: StreamCall) => unknown,
  read: (pieces: AsyncIterable<SnapshotPiece>) => Promise<void>,
): Promise<void> {
  const snapshot: Method = {
    kind: "serverStream",
    open: (call) => ({
      onMessage: () => void send(call),
      onHalfClose: () => {},
      onClose: () => {},
    }),
  };
  const server = new GrpcServer({
    router: new Map([[Maintenance.snapshot.path, snapshot]]),
    http: null,
    limits: defaultLimits,
    observer: { onStart: () => {}, onEnd: () => {} },
    onError: assert.ifError,
  });
  const { port } = await server.listen({ host: "127.0.0.1", port: 0 }, null);
  const endpoint = `127.0.0.1:${port}`;
  const client = new Client({ endpoints: [endpoint] });
  try {
    await read(snapshotPieces(client, { endpoint, sizeBytes }, signal, IDLE_MS));
  } finally {
    client.close();
    await server.close();
  }
}

describe("snapshotPieces", { timeout: 120_000 }, () => {
  it("fails if the member never begins, or stops in the middle", async () => {
    const fails = (pieces: AsyncIterable<SnapshotPiece>): Promise<void> =>
      assert.rejects(Array.fromAsync(pieces), {
        reason: "ClusterUnavailable",
        message: /sent nothing/,
      });
    await withMember(0, () => {}, fails);
    await withMember(LARGE_BYTES, (call) => call.send(PIECE), fails);
  });

  it("waits for a large database to begin, and does not count the time of a slow reader", async () => {
    const send = async (call: StreamCall): Promise<void> => {
      await sleep(2 * IDLE_MS);
      call.send(PIECE);
      call.end(Status.ok, "");
    };
    await withMember(LARGE_BYTES, send, async (pieces) => {
      assert.equal((await Array.fromAsync(pieces, () => sleep(2 * IDLE_MS))).length, 1);
    });
  });
});
