/** The ledger of acknowledged writes rejects what a member must not do, and nothing else. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Found, Ledger } from "../../support/ledger.ts";

function values(...keys: string[]): Map<string, Buffer> {
  return new Map(keys.map((key) => [key, Buffer.from(key)]));
}

function found(revision: number, ...keys: string[]): Found {
  return { values: values(...keys), revision };
}

/** `a` is acknowledged at revision 2, and the request for `b` and `c` has no answer. */
function interrupted(): Ledger {
  const ledger = new Ledger();
  ledger.onSent(values("a"));
  ledger.onAcknowledged(2);
  ledger.onSent(values("b", "c"));
  return ledger;
}

describe("the ledger", () => {
  it("rejects a lost write, half of a request, and a lower revision", () => {
    interrupted().check(found(2, "a"));
    assert.throws(() => interrupted().check(found(2)), /keys differ/);
    assert.throws(() => interrupted().check(found(3, "a", "b")), /keys differ/);
    assert.throws(() => interrupted().check(found(1, "a")), /gone back/);
  });

  it("expects an unanswered request from the time when a read has shown it", () => {
    const ledger = interrupted();
    ledger.check(found(3, "a", "b", "c"));
    ledger.onSent(values("d"));
    ledger.onAcknowledged(4);
    assert.throws(() => ledger.check(found(4, "a", "d")), /keys differ/);
    ledger.check(found(4, "a", "b", "c", "d"));
  });
});
