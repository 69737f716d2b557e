import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { RequestIds } from "../../../../../node/replica/consensus/request-ids.ts";
import type { MemberId } from "../../../../../src/raft/types.ts";

describe("request ids", () => {
  it("have 16 bits of the member id, and 48 bits that ascend across restarts", () => {
    const member = 0xfedcba9876543210n as MemberId;
    const now = Date.UTC(2026, 0, 1);
    const first = new RequestIds(member, now);
    assert.equal(first.prefix, 0x3210);
    let last = 0;
    for (let count = 0; count < 1000; count++) {
      const next = first.next();
      assert.ok(next > last && next < 2 ** 48);
      last = next;
    }
    assert.ok(new RequestIds(member, now + 10).next() > last);
  });

  it("also give unique, positive lease ids", () => {
    const ids = new RequestIds(0xffffn as MemberId, 2 ** 40 - 1);
    const leases = new Set(Array.from({ length: 500 }, () => ids.nextLease()));
    assert.equal(leases.size, 500);
    for (const id of leases) assert.ok(id > 0n && id < 1n << 63n);
  });
});
