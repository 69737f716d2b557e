// @slow
/** Large ranges release their memory, whatever the client does. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { Client, credentials } from "@grpc/grpc-js";
import { encodeRangeRequest, rangeRequest } from "../../../../../src/api/gen/kv.ts";
import { KV } from "../../../../../src/api/gen/methods.ts";
import { MemberClient } from "../../../../support/client.ts";
import { until } from "../../../../support/tools.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";

const KEYS = 8_000;
/** Too small for value files, so a reply has all its rows in memory. */
const VALUE_BYTES = 1_000;
const ALL = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };

let member: AuthMember;
let client: MemberClient;

before(async () => {
  // The budget is smaller than two replies.
  member = await AuthMember.start(["--unsafe-no-fsync", "--response-budget-bytes=12000000"]);
  client = new MemberClient(member.endpoint);
  for (let from = 0; from < KEYS; from += 100) {
    const success = Array.from({ length: 100 }, (_, at) => ({
      requestPut: { key: Buffer.from(`k${from + at}`), value: Buffer.alloc(VALUE_BYTES, 1) },
    }));
    await client.call("KV/Txn", { success }, 30_000);
  }
});
after(async () => {
  client.close();
  await member.stop();
});

describe("a large range", () => {
  it("releases its memory once the client has received it, so that the next ones are served", async () => {
    const { responses } = member.running.member.services.memory;
    for (let round = 0; round < 5; round++) {
      const { kvs } = (await client.call("KV/Range", ALL, 20_000)) as { kvs: unknown[] };
      assert.equal(kvs.length, KEYS);
      assert.equal(responses.bytes, 0);
    }
  });

  it("waits for the budget also if it arrives together with many others", async () => {
    const { responses } = member.running.member.services.memory;
    let most = 0;
    const watch = setInterval(() => (most = Math.max(most, responses.bytes)), 1);
    const ranges = Array.from({ length: 8 }, () => client.call("KV/Range", ALL, 60_000));
    await Promise.all(ranges).finally(() => clearInterval(watch));
    const replyBytes = KEYS * VALUE_BYTES;
    assert.ok(most > replyBytes && most < 3 * replyBytes, `${most} bytes were in use`);
    assert.equal(responses.bytes, 0);
  });

  it("releases its memory if the client cancels in the middle", async () => {
    const { responses } = member.running.member.services.memory;
    // grpc-js ends the call when the message is larger than this.
    const canceling = new Client(member.endpoint, credentials.createInsecure(), {
      "grpc.max_receive_message_length": 1_000_000,
      "grpc.use_local_subchannel_pool": 1,
    });
    const request = Buffer.from(encodeRangeRequest(rangeRequest(ALL)));
    const same = (bytes: Buffer): Buffer => bytes;
    for (let round = 0; round < 3; round++) {
      const error = await new Promise((resolve) => {
        canceling.makeUnaryRequest(KV.range.path, same, same, request, resolve);
      });
      assert.match(String(error), /RESOURCE_EXHAUSTED/);
      await until("its memory is free", 10_000, () => responses.bytes === 0);
    }
    canceling.close();
  });
});
