import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Gateway } from "../../../../../node/http/gateway/gateway.ts";
import { LocalCalls } from "../../../../../node/rpc/local-call.ts";
import { encodeRangeResponse, rangeResponse } from "../../../../../src/api/gen/kv.ts";
import { KV } from "../../../../../src/api/gen/methods.ts";
import { keyValue } from "../../../../../src/api/gen/mvcc.ts";
import type {
  HttpHead,
  HttpReceiver,
  HttpStream,
  Method,
} from "../../../../../src/grpc/service.ts";

const REPLY = Buffer.from(
  encodeRangeResponse(rangeResponse({ kvs: [keyValue({ value: Buffer.alloc(400_000) })] })),
);
const RANGE: Method = {
  kind: "unary",
  handle: (call) =>
    call.replyParts(REPLY.length, { next: () => REPLY, onSent() {}, onDropped() {} }),
  onCancel: null,
};

it("the gateway limits the large replies that its clients have not read", async () => {
  const router = new Map([[KV.range.path, RANGE]]);
  const local = new LocalCalls({ router, observer: null, onError: assert.ifError });
  const gateway = new Gateway({
    local,
    messageBytesMax: 1_000,
    heldBytesMax: 2 * REPLY.length,
    onTurnedAway() {},
  });
  const statuses: number[] = [];
  const listWithoutReading = async (): Promise<HttpReceiver> => {
    const stream: Partial<HttpStream> = {
      respond: ({ status }) => statuses.push(status),
      writeHead: (status) => statuses.push(status),
      write() {},
      onDrained() {},
      end() {},
    };
    const head: Partial<HttpHead> = { method: "POST", target: "/v3/kv/range", headers: new Map() };
    const request = gateway.open(head as HttpHead, stream as HttpStream, {});
    request.onEnd();
    await setImmediate();
    return request;
  };
  const first = await listWithoutReading();
  await listWithoutReading();
  await listWithoutReading();
  first.onClose();
  await listWithoutReading();
  assert.deepEqual(statuses, [200, 200, 429, 200]);
});
