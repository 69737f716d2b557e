// @slow
// @threads
/** Connections of one network thread share its way to the event loop. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { it } from "node:test";
import { defaultLimits } from "../../../../src/grpc/limits.ts";
import { NetworkThreads } from "../../../../src/grpc/threads/network-threads.ts";
import { until } from "../../../support/tools.ts";

const MIB = 1024 * 1024;

it("a connection that sends much does not queue megabytes before the bytes of another one", async () => {
  const nothing = (): void => {};
  const threads = new NetworkThreads({
    count: 1,
    limits: defaultLimits,
    onAccepted: nothing,
    onReleased: nothing,
    onRefused: nothing,
    onError: (error) => assert.ifError(error),
  });
  const pause = new Int32Array(new SharedArrayBuffer(4));
  const bytes = { received: 0, atWrite: -1, atArrival: -1 };
  let opened = 0;
  const onBytes = (chunk: Buffer): void => {
    if (chunk[0] === 1) bytes.atArrival = bytes.received;
    else bytes.received += chunk.length;
    if (bytes.atArrival >= 0) return;
    if (bytes.atWrite < 0 && bytes.received >= MIB) {
      bytes.atWrite = bytes.received;
      quiet.write(Buffer.from([1]));
    }
    // Stands for requests that take the event loop longer than the thread needs to read them.
    Atomics.wait(pause, 0, 0, 20);
  };
  const port = await threads.listen(
    { host: "127.0.0.1", port: 0 },
    {
      tls: null,
      onRejected: nothing,
      onSocket: (socket) => {
        opened++;
        socket.readInPlace(onBytes);
      },
    },
  );
  const [busy, quiet] = [connect(port, "127.0.0.1"), connect(port, "127.0.0.1")];
  try {
    await Promise.all([once(busy, "connect"), once(quiet, "connect")]);
    await until("both are open", 30_000, () => opened === 2);
    busy.write(Buffer.alloc(16 * MIB));
    await until("everything arrives", 60_000, () => bytes.received === 16 * MIB);
    const before = bytes.atArrival - bytes.atWrite;
    assert.ok(before >= 0 && before < MIB, `${before} bytes came first`);
  } finally {
    busy.destroy();
    quiet.destroy();
    await threads.stop();
  }
});
