import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { responseHeader } from "../../../../src/api/gen/header.ts";
import {
  deleteRangeResponse,
  encodeDeleteRangeResponse,
  encodePutResponse,
  encodeRangeResponse,
  encodeTxnResponse,
  putResponse,
  rangeResponse,
  responseOp,
  txnResponse,
} from "../../../../src/api/gen/kv.ts";
import { encodeLeaseKeepAliveResponse } from "../../../../src/api/gen/lease.ts";
import { encodeEvent, encodeKeyValue, event, keyValue } from "../../../../src/api/gen/mvcc.ts";
import { encodeWatchResponse, watchResponse } from "../../../../src/api/gen/watch.ts";
import {
  appendDeleteRangeBody,
  appendHeader,
  appendNestedHeader,
  appendPutBody,
  encodeLeaseKeepAliveResponseRaw,
  encodePutResponseRaw,
  encodeRangeResponseRaw,
  encodeWatchEventsRaw,
  HeaderIds,
} from "../../../../src/api/fast-encoders.ts";
import { openWriter } from "../../../../src/api/writer.ts";

const clusterId = 0xfedc_ba98_7654_3210n;
const memberId = 0x8000_0000_0000_0001n;
const ids = new HeaderIds(clusterId, memberId);
const kvs = [
  keyValue({ key: Buffer.from("a"), value: Buffer.alloc(256, 1), modRevision: 7, version: 1 }),
  keyValue({ key: Buffer.from("b"), createRevision: 2 ** 40, lease: -1n }),
  keyValue(),
];
const raw = kvs.map((kv) => copy(encodeKeyValue(kv)));

function copy(bytes: Uint8Array): Uint8Array {
  return Uint8Array.prototype.slice.call(bytes);
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}

describe("hand-written encoders write the same bytes as the generated ones", () => {
  for (const [revision, raftTerm] of [
    [0, 0],
    [1, 0],
    [2 ** 45, 300],
  ] as const) {
    const header = { ids, revision, raftTerm };
    const generated = responseHeader({ clusterId, memberId, revision, raftTerm });

    it(`RangeResponse at revision ${revision}`, () => {
      for (const [rows, more, count] of [
        [0, false, 0],
        [1, false, 1],
        [3, true, 5_000],
      ] as const) {
        const wanted = hex(
          encodeRangeResponse(
            rangeResponse({ header: generated, kvs: kvs.slice(0, rows), more, count }),
          ),
        );
        assert.equal(hex(encodeRangeResponseRaw(header, raw.slice(0, rows), more, count)), wanted);
      }
    });

    it(`PutResponse and DeleteRangeResponse at revision ${revision}`, () => {
      const [first] = raw;
      assert.ok(first !== undefined);
      const put = hex(encodePutResponse(putResponse({ header: generated })));
      assert.equal(hex(encodePutResponseRaw(header, null)), put);
      const [prevKv] = kvs;
      assert.ok(prevKv !== undefined);
      const previous = hex(encodePutResponse(putResponse({ header: generated, prevKv })));
      assert.equal(hex(encodePutResponseRaw(header, first)), previous);
      for (const deleted of [0, 3]) {
        const wanted = hex(
          encodeDeleteRangeResponse(
            deleteRangeResponse({ header: generated, deleted, prevKvs: kvs.slice(0, deleted) }),
          ),
        );
        const writer = openWriter();
        appendDeleteRangeBody(writer, deleted, raw.slice(0, deleted));
        appendHeader(writer, ids, revision, raftTerm);
        assert.equal(hex(writer.finish()), wanted);
      }
    });

    it(`LeaseKeepAliveResponse at revision ${revision}`, () => {
      for (const [id, ttl] of [
        [0n, 0],
        [-1n, 1],
        [0x7fff_ffff_ffff_ffffn, 9_000_000_000],
      ] as const) {
        const wanted = hex(encodeLeaseKeepAliveResponse({ header: generated, id, ttl }));
        assert.equal(hex(encodeLeaseKeepAliveResponseRaw(header, id, ttl)), wanted);
      }
    });

    it(`WatchResponse with events at revision ${revision}`, () => {
      const events = [event({ kv: keyValue(kvs[0]) }), event({ type: 1, kv: keyValue(kvs[1]) })];
      for (const [watchId, fragment] of [
        [0, false],
        [-1, false],
        [700, true],
        [2n ** 62n + 1n, false],
      ] as const) {
        const wanted = hex(
          encodeWatchResponse(
            watchResponse({ header: generated, watchId: BigInt(watchId), fragment, events }),
          ),
        );
        const encoded = events.map((one) => copy(encodeEvent(one)));
        assert.equal(hex(encodeWatchEventsRaw(header, watchId, encoded, fragment)), wanted);
      }
    });
  }

  it("a response inside a TxnResponse has a header with only the revision, even if that is 0", () => {
    for (const revision of [0, 12]) {
      const op = responseOp({
        response: {
          kind: "responsePut",
          value: putResponse({ header: responseHeader({ revision }), prevKv: keyValue(kvs[0]) }),
        },
      });
      const wanted = hex(encodeTxnResponse(txnResponse({ responses: [op] })));
      const writer = openWriter();
      appendPutBody(writer, raw[0] ?? null);
      appendNestedHeader(writer, revision);
      writer.wrap(18, 0);
      writer.wrap(26, 0);
      assert.equal(hex(writer.finish()), wanted);
    }
  });
});
