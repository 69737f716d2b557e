import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { compareLists, comparePlaces } from "../../../../../node/server/discovery/same-place.ts";

const ADDRESSES: Readonly<Record<string, readonly string[]>> = {
  kv: ["fd00::1", "10.0.0.1"],
  other: ["10.0.0.2"],
  "10.0.0.1": ["10.0.0.1"],
  "fd00::1": ["fd00::1"],
};

describe("two peer URLs", () => {
  const resolve = (host: string) => Promise.resolve(ADDRESSES[host] ?? []);

  it("lead to the same place if their hosts have an address in common", async () => {
    for (const [other, expected] of [
      ["http://10.0.0.1:2380", "same"],
      ["http://[FD00::01]:2380", "same"],
      ["http://other:2380", "different"],
      ["http://unknown:2380", "unresolved"],
    ] as const)
      assert.equal(await comparePlaces("http://KV:2380", other, resolve), expected, other);
  });

  it("are not looked up if their text decides", async () => {
    for (const [other, expected] of [
      ["http://Unknown:2380", "same"],
      ["http://kv:2381", "different"],
      ["https://kv:2380", "different"],
      ["not a URL", "different"],
    ] as const) {
      const found = await comparePlaces("http://unknown:2380", other, (host) => assert.fail(host));
      assert.equal(found, expected, other);
    }
  });
});

it("two lists of URLs are the same in any order, but only if neither has more", async () => {
  const [a, b] = ["http://127.0.0.1:1", "http://127.0.0.1:2"];
  assert.equal(await compareLists([a, b], [b, "http://localhost:1"]), "same");
  assert.equal(await compareLists([a, b], [a]), "different");
  assert.equal(await compareLists([a, "http://localhost:1"], [a, b]), "different");
});
