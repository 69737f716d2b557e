import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { OutputBuffer } from "../../../../src/grpc/send/output.ts";
import { Stream } from "../../../../src/grpc/stream.ts";

/** A connection whose client takes `window` bytes. */
function openStream(window) {
  const host = {
    output: new OutputBuffer(),
    sendWindow: window,
    frameBytesMax: 16_384,
    congested: false,
    messages: { bytes: 0 },
    onWrote() {},
    onBlocked() {},
    onSent() {},
    onQueued() {},
    onFinished() {},
  };
  return new Stream(host, 1, window, false);
}

describe("Stream", () => {
  it("reports that its queue has shrunk if a later message has sent what was queued", () => {
    const stream = openStream(100);
    let shrunk = 0;
    stream.consumer = { onQueueShrunk: () => shrunk++ };
    stream.writeMessage(Buffer.alloc(200));
    assert.equal(stream.queuedBytes, 105);
    stream.sendWindow = 1_000;
    stream.host.sendWindow = 1_000;
    stream.writeMessage(Buffer.alloc(1));
    assert.equal(stream.queuedBytes, 0, "the second message has sent the first one, too");
    stream.resume(Number.POSITIVE_INFINITY);
    assert.equal(shrunk, 1, "whoever waits for the queue learns of it");
  });
});
