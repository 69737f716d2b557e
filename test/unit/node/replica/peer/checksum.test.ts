import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import {
  ChecksumError,
  StreamChecker,
  withChecksum,
} from "../../../../../node/replica/peer/checksum.ts";
import {
  decodeForwardRequest,
  encodeForwardRequest,
  forwardRequest,
} from "../../../../../src/api/gen/peer.ts";
import "../../../../support/seed.ts";

const encode = (data: Uint8Array): Uint8Array =>
  encodeForwardRequest(forwardRequest({ messages: [data], recall: true }));

describe("the checksum of a message between members", () => {
  it("is skipped by a decoder that does not know it, for a message of any size and place", () => {
    // The encoders' buffer has 64 KiB at first, and is replaced beyond 4 MiB.
    const nearFull = Array.from({ length: 16 }, (_, at) => 65_520 + at);
    for (const size of [0, 100, ...nearFull, 5_000_000, 1]) {
      const data = Buffer.alloc(size, "abc");
      const inPlace = Buffer.from(withChecksum(encode(data)));
      assert.ok(inPlace.equals(withChecksum(Buffer.from(encode(data)))));
      const { messages, recall } = decodeForwardRequest(new StreamChecker().check(inPlace));
      assert.ok(recall && data.equals(messages[0] ?? assert.fail()));
    }
  });

  it("is added without moving an encoded message", () => {
    const encoded = encode(Buffer.alloc(1_000));
    const { buffer, byteOffset } = withChecksum(encoded);
    assert.ok(buffer === encoded.buffer && byteOffset === encoded.byteOffset - 6);
  });

  it("reveals any changed byte, even in its own field, and any cut", async () => {
    const bytes = fc.uint8Array({ maxLength: 4_000, size: "max" });
    const mask = fc.integer({ min: 1, max: 255 });
    const place = fc.oneof(fc.nat(8), fc.nat());
    await fc.assert(
      fc.property(bytes, place, mask, (data, where, bits) => {
        const message = Buffer.from(withChecksum(encode(data)));
        const checker = new StreamChecker();
        checker.check(message);
        const at = where % message.length;
        assert.throws(() => checker.check(message.subarray(0, at)), ChecksumError);
        message.writeUInt8(message.readUInt8(at) ^ bits, at);
        assert.throws(() => checker.check(message), ChecksumError);
      }),
    );
  });

  it("is not required of a peer that sends none", () => {
    const checker = new StreamChecker();
    for (const size of [0, 10]) checker.check(encode(Buffer.alloc(size)));
  });
});
