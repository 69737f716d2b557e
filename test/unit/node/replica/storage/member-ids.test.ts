import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { clusterId, memberId } from "../../../../../node/replica/storage/member-ids.ts";

describe("ids of members and clusters", () => {
  it("are the same as in etcd", () => {
    const id = memberId(["http://localhost:2380"], "etcd-cluster", null);
    assert.equal(id.toString(16), "8e9e05c52164694d");
    assert.equal(clusterId([id]).toString(16), "cdf818194e3a8c32");
  });

  it("depend on token and time, but not on the order of URLs or members", () => {
    const id = memberId(["http://b:1", "http://a:1"], "t", null);
    assert.equal(memberId(["http://a:1", "http://b:1"], "t", null), id);
    const others = [
      memberId(["http://a:1"], "t", null),
      memberId(["http://a:1", "http://b:1"], "u", null),
      memberId(["http://a:1", "http://b:1"], "t", 5_000),
      memberId(["http://a:1", "http://b:1"], "t", 6_000),
    ];
    assert.equal(new Set([id, ...others]).size, 5);
    assert.equal(clusterId(others), clusterId(others.toReversed()));
    assert.notEqual(clusterId(others), clusterId(others.slice(1)));
  });
});
