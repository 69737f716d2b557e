import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { FrameType, MESSAGE_PREFIX_BYTES } from "../../../../src/grpc/frame.ts";
import { startEcho, type EchoServer } from "./support/echo-server.ts";
import {
  frame,
  RawClient,
  settings,
  unaryRequest,
  windowUpdate,
} from "../../../support/raw-client.ts";

const GO_PING = Buffer.of(2, 4, 16, 16, 9, 14, 7, 7);
const INITIAL_WINDOW_SIZE = 4;
const PAYLOADS = [1, 2].map((fill) => Buffer.alloc(8, fill));

describe("the answer to a PING", () => {
  let echo: EchoServer;
  let raw: RawClient;
  const ping = (payload: Uint8Array): Buffer => frame(FrameType.ping, 0, 0, payload);

  beforeEach(async () => {
    echo = await startEcho({});
    raw = await RawClient.open(echo.port);
    await raw.next(FrameType.settings, 0);
  });
  afterEach(async () => {
    raw.close();
    await echo.server.close();
  });

  const answers = (): Buffer[] => raw.of(FrameType.ping, 0).map(({ payload }) => payload);

  it("comes no later than the reply of the call that came with it", async () => {
    raw.write(...PAYLOADS.map(ping), unaryRequest(1, "/t.T/Echo", Buffer.from("x")));
    await raw.trailers(1);
    assert.deepEqual(answers(), PAYLOADS);
  });

  it("waits if grpc-go only sizes its windows, so that the next replies cause no PINGs", async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] });
    raw.write(ping(GO_PING), unaryRequest(1, "/t.T/Echo", Buffer.from("x")));
    await raw.trailers(1);
    assert.deepEqual(answers(), []);
    t.mock.timers.tick(1_000);
    await raw.next(FrameType.ping, 0);
    assert.deepEqual(answers(), [GO_PING]);
  });

  it("does not wait while a reply lacks window, which the answer may widen", async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] });
    const large = (id: number): Buffer => unaryRequest(id, "/t.T/Echo", Buffer.alloc(16_000));
    raw.write(ping(GO_PING), ...[1, 3, 5, 7, 9].map(large));
    await raw.next(FrameType.ping, 0);
    raw.write(ping(GO_PING));
    await raw.until(() => answers().length === 2, "the second answer");
  });

  it("does not cut off the last reply of a connection that was drained while it waited", async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] });
    // More than the kernel takes at once, and less than the windows.
    const reply = Buffer.alloc(8 << 20);
    const windows = [settings([[INITIAL_WINDOW_SIZE, 1 << 30]]), windowUpdate(0, 1 << 30)];
    raw.write(...windows, ping(GO_PING), unaryRequest(1, "/t.T/Hold", Buffer.from("x")));
    const drained = echo.server.drain(60_000);
    raw.write(frame(FrameType.ping, 1, 0, (await raw.next(FrameType.ping, 0)).payload));
    await raw.until(() => raw.of(FrameType.goaway, 0).length === 2, "the second GOAWAY");
    raw.socket.pause();
    echo.held[0]?.reply(reply);
    echo.server.flush();
    t.mock.timers.tick(1_000);
    t.mock.timers.reset();
    // Longer than a client may take to react to a GOAWAY.
    await new Promise((resolve) => setTimeout(resolve, 2_200));
    raw.socket.resume();
    await raw.until(() => raw.closed, "the end");
    await drained;
    assert.equal(raw.body(1).length, MESSAGE_PREFIX_BYTES + reply.length);
  });

  it("does not wait for a slow reply", async () => {
    raw.write(ping(Buffer.alloc(8, 3)), unaryRequest(1, "/t.T/Hold", Buffer.from("x")));
    const { payload } = await raw.next(FrameType.ping, 0);
    assert.deepEqual(payload, Buffer.alloc(8, 3));
    assert.equal(raw.of(FrameType.headers, 1).length, 0);
  });
});
