import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { KV } from "../../../../../src/api/gen/methods.ts";
import {
  decodePutRequest,
  encodePutResponse,
  putRequest,
  putResponse,
} from "../../../../../src/api/gen/kv.ts";
import { QuorateError } from "../../../../../src/base/errors.ts";
import {
  Status,
  type Method,
  type ServerCall,
  type StreamCall,
  type UnaryCall,
  type StreamReceiver,
} from "../../../../../src/grpc/service.ts";
import { type Caller, LocalCalls } from "../../../../../node/server/rpc/local-call.ts";
import { longReply } from "../../../../support/fake-outlet.ts";

const CALLER: Caller = {
  header: (name) => (name === "token" ? "secret" : undefined),
  remoteAddress: "192.0.2.1:5",
  certificate: null,
};
const NEVER: AbortSignal = new AbortController().signal;

interface Counted {
  started: number;
  readonly ended: Status[];
  readonly errors: unknown[];
}

function calls(methods: Readonly<Record<string, Method>>): { local: LocalCalls; counted: Counted } {
  const counted: Counted = { started: 0, ended: [], errors: [] };
  const local = new LocalCalls({
    router: new Map(Object.entries(methods)),
    observer: {
      onStart: () => counted.started++,
      onEnd: (_method, _path, status) => counted.ended.push(status),
    },
    onError: (error) => counted.errors.push(error),
  });
  return { local, counted };
}

function unary(handle: (call: UnaryCall, message: Uint8Array) => void): Method {
  return { kind: "unary", handle, onCancel: null };
}

/** Collects the messages and the end of a stream. */
class Heard {
  readonly messages: string[] = [];
  end: { status: Status; text: string } | null = null;
  onMessage(message: Uint8Array): void {
    this.messages.push(Buffer.from(message).toString());
  }
  onEnd(status: Status, text: string): void {
    assert.equal(this.end, null, "a stream ends once");
    this.end = { status, text };
  }
}

const bytes = (text: string): Uint8Array => Buffer.from(text);

describe("LocalCalls.unary", () => {
  it("passes the request to the method, and the reply to the caller", async () => {
    const { local, counted } = calls({
      [KV.put.path]: unary((call, message) => {
        const { key } = decodePutRequest(message);
        assert.equal(call.path, KV.put.path);
        call.reply(encodePutResponse(putResponse({ prevKv: null, header: null })));
        assert.equal(Buffer.from(key).toString(), "k");
      }),
    });
    const reply = await local.unary(CALLER, KV.put, putRequest({ key: bytes("k") }), NEVER);
    assert.deepEqual(reply, putResponse());
    assert.deepEqual([counted.started, counted.ended], [1, [Status.ok]]);
  });

  it("shows the method the headers, address and certificate of the client", async () => {
    const seen: (string | undefined)[] = [];
    const { local } = calls({
      "/a/b": unary((call) => {
        seen.push(call.header("token"), call.header("other"), call.remoteAddress);
        call.reply(new Uint8Array(0));
      }),
    });
    await local.unaryBytes(CALLER, "/a/b", new Uint8Array(0), NEVER);
    assert.deepEqual(seen, ["secret", undefined, "192.0.2.1:5"]);
  });

  it("copies the reply, since the method may reuse its bytes", async () => {
    const buffer = Buffer.from("first");
    const { local } = calls({
      "/a/b": unary((call) => {
        call.reply(buffer);
        buffer.fill(0);
      }),
    });
    const reply = await local.unaryBytes(CALLER, "/a/b", new Uint8Array(0), NEVER);
    assert.equal(Buffer.from(reply).toString(), "first");
  });

  it("joins a reply that the method sends in parts", async () => {
    const parts = [bytes("one "), bytes("message")];
    const { local } = calls({
      "/a/b": unary((call) =>
        call.write(
          longReply(11, {
            next: async () => parts.shift() ?? null,
            onSent: () => {},
            onDropped: assert.fail,
          }),
        ),
      ),
    });
    const reply = await local.unaryBytes(CALLER, "/a/b", new Uint8Array(0), NEVER);
    assert.equal(Buffer.from(reply).toString(), "one message");
  });

  it("rejects with the code and the text that the method ended with", async () => {
    const { local } = calls({
      "/a/b": unary((call) => call.end(Status.outOfRange, "too far")),
    });
    await assert.rejects(
      local.unaryBytes(CALLER, "/a/b", new Uint8Array(0), NEVER),
      new QuorateError("outOfRange", "too far"),
    );
  });

  it("rejects a method that does not exist", async () => {
    const { local } = calls({});
    await assert.rejects(
      local.unaryBytes(CALLER, "/a/b", new Uint8Array(0), NEVER),
      new QuorateError("unimplemented", "unknown method"),
    );
  });

  it("reports what a method throws, and hides it from the caller", async () => {
    const { local, counted } = calls({
      "/a/b": unary(() => {
        throw new Error("private");
      }),
    });
    await assert.rejects(
      local.unaryBytes(CALLER, "/a/b", new Uint8Array(0), NEVER),
      new QuorateError("internal", "internal server error"),
    );
    assert.equal(counted.errors.length, 1);
  });

  it("cancels the method once when the signal aborts, and ignores its reply", async () => {
    const abort = new AbortController();
    const cancels: ServerCall[] = [];
    const { local, counted } = calls({
      "/a/b": { kind: "unary", handle() {}, onCancel: (call) => cancels.push(call) },
    });
    const reply = local.unaryBytes(CALLER, "/a/b", new Uint8Array(0), abort.signal);
    abort.abort(new Error("gone"));
    await assert.rejects(reply, /gone/);
    assert.equal(cancels.length, 1);
    assert.equal(cancels[0]?.ended, true);
    cancels[0]?.reply(bytes("late"));
    assert.deepEqual(counted.ended, [Status.cancelled]);
  });
});

describe("LocalCalls.openStream", () => {
  /** A bidirectional method that is driven by the test. */
  function driven(): { method: Method; call: () => StreamCall; received: string[] } {
    let opened: StreamCall | null = null;
    const received: string[] = [];
    const receiver: StreamReceiver = {
      onMessage: (message) => received.push(Buffer.from(message).toString()),
      onHalfClose: () => received.push("half-closed"),
      onClose: () => received.push("closed"),
    };
    const method: Method = {
      kind: "bidiStream",
      open: (call) => {
        opened = call;
        return receiver;
      },
    };
    return { method, received, call: () => opened ?? assert.fail("not opened") };
  }

  it("passes messages and both ends of a stream in both directions", async () => {
    const service = driven();
    const { local } = calls({ "/a/b": service.method });
    const heard = new Heard();
    const stream = local.openStream(CALLER, "/a/b", heard);
    stream.write(bytes("ask"));
    service.call().send(bytes("answer"));
    stream.halfClose();
    service.call().end(Status.unavailable, "no leader");
    service.call().send(bytes("late"));
    stream.write(bytes("late"));
    assert.deepEqual(heard.messages, ["answer"]);
    assert.deepEqual(heard.end, { status: Status.unavailable, text: "no leader" });
    assert.deepEqual(service.received, ["ask", "half-closed"]);
    await Promise.resolve();
    assert.deepEqual(service.received, ["ask", "half-closed", "closed"]);
  });

  it("closes the method's receiver when canceled, and calls the listener no more", async () => {
    const service = driven();
    const { local, counted } = calls({ "/a/b": service.method });
    const heard = new Heard();
    const stream = local.openStream(CALLER, "/a/b", heard);
    stream.cancel(Status.cancelled);
    stream.cancel(Status.cancelled);
    await Promise.resolve();
    assert.deepEqual([service.received, heard.end], [["closed"], null]);
    assert.deepEqual(counted.ended, [Status.cancelled]);
    assert.equal(service.call().ended, true);
  });

  it("counts what the listener has not consumed, and reports when half of it is consumed", () => {
    const service = driven();
    const { local } = calls({ "/a/b": service.method });
    const stream = local.openStream(CALLER, "/a/b", new Heard());
    const call = service.call();
    let drained = 0;
    const producer = { pace: { queuedBytesMax: 99, resumeBytes: 50 }, produce: () => drained++ };
    call.send(new Uint8Array(100));
    assert.equal(call.unreadBytes, 100);
    call.pull(producer);
    stream.consumed(49);
    assert.equal(drained, 0);
    stream.consumed(1);
    assert.equal(drained, 1);
    stream.consumed(50);
    assert.deepEqual([drained, call.unreadBytes], [1, 0]);
    call.pull(producer);
    assert.equal(drained, 2, "at once where nothing waits");
  });

  it("closes the receiver of a method that ends the call while it opens the stream", async () => {
    const received: string[] = [];
    const { local } = calls({
      "/a/b": {
        kind: "serverStream",
        open: (call) => {
          call.end(Status.unavailable, "no");
          return { onMessage() {}, onHalfClose() {}, onClose: () => received.push("closed") };
        },
      },
    });
    const heard = new Heard();
    local.openStream(CALLER, "/a/b", heard);
    assert.deepEqual(heard.end, { status: Status.unavailable, text: "no" });
    await Promise.resolve();
    assert.deepEqual(received, ["closed"]);
  });
});
