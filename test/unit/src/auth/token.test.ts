import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { digestOf, newTokenPrefix, parseToken, SimpleTokens } from "../../../../src/auth/token.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { enabledAuth, Records, text } from "./fixture.ts";

const TTL_MS = 300_000;
const LETTERS = "abcdefghijklmnop";
const TOKEN = { digest: digestOf(LETTERS), index: 7 };

function granted(): SimpleTokens {
  const tokens = new SimpleTokens();
  tokens.grant(digestOf(LETTERS), "ann", 7, 0);
  return tokens;
}

describe("SimpleTokens", () => {
  it("parses a token into letters and the index of its entry", () => {
    assert.deepEqual(parseToken(`${LETTERS}.7`), TOKEN);
    for (const bad of [
      "",
      LETTERS,
      `${LETTERS}.`,
      `${LETTERS}.-1`,
      `${LETTERS}.7.8`,
      `x${LETTERS}.7`,
    ]) {
      assert.equal(parseToken(bad), null, bad);
    }
    const tokens = granted();
    assert.equal(tokens.use(TOKEN, 1, TTL_MS), "ann");
    assert.equal(tokens.use({ ...TOKEN, index: 8 }, 1, TTL_MS), null);
    assert.equal(tokens.use({ ...TOKEN, digest: digestOf("ponmlkjihgfedcba") }, 1, TTL_MS), null);
  });

  it("a token expires after it was not used for its time to live, and no sooner", () => {
    const tokens = granted();
    assert.equal(tokens.use(TOKEN, TTL_MS - 1, TTL_MS), "ann");
    assert.equal(tokens.use(TOKEN, 2 * TTL_MS - 2, TTL_MS), "ann", "the use made it last");
    assert.equal(tokens.use(TOKEN, 3 * TTL_MS - 2, TTL_MS), null);
    assert.equal(tokens.size, 0, "and is forgotten");
  });

  it("a token that is used outlives one that is not", () => {
    const tokens = granted();
    tokens.grant(digestOf("ponmlkjihgfedcba"), "bob", 8, 10);
    assert.equal(tokens.use(TOKEN, 20, TTL_MS), "ann");
    assert.equal(tokens.use(TOKEN, TTL_MS + 15, TTL_MS), "ann");
    assert.equal(tokens.size, 1);
  });

  it("a token also expires on members that never see it", () => {
    const tokens = granted();
    tokens.grant(digestOf("ponmlkjihgfedcba"), "bob", 8, 10);
    tokens.expire(TTL_MS - 1, TTL_MS);
    assert.equal(tokens.size, 2);
    tokens.expire(TTL_MS, TTL_MS);
    assert.equal(tokens.size, 1);
    tokens.expire(TTL_MS + 10, TTL_MS);
    assert.equal(tokens.size, 0);
  });

  // V8 keeps a map's deleted entries for a while, and `set` walks over those of the same key.
  it("a use does not delete and set an entry of a map", (t) => {
    const tokens = granted();
    tokens.grant("other", "bob", 8, 0);
    const methods = ["set", "delete"] as const;
    const spies = methods.map((method) => t.mock.method(Map.prototype, method));
    for (let nowMs = 0; nowMs < TTL_MS; nowMs += 10_000) tokens.use(TOKEN, nowMs, TTL_MS);
    const counts = spies.map(({ mock }) => mock.callCount());
    t.mock.restoreAll();
    assert.deepEqual(counts, [0, 0]);
  });

  it("each token expires on time, in any order of grants, uses, and removals", () => {
    const random = new Prng(1);
    const usedMs = new Map<string, number>();
    let tokens = new SimpleTokens();
    for (let nowMs = 0; nowMs < 20_000; nowMs++) {
      tokens.expire(nowMs, 30);
      for (const [name, atMs] of usedMs) if (atMs + 30 <= nowMs) usedMs.delete(name);
      assert.equal(tokens.size, usedMs.size);
      const name = `${random.between(0, 9)}`;
      const roll = random.next();
      if (roll < 0.3) {
        tokens.grant(name, name, 7, nowMs);
        usedMs.set(name, nowMs);
      } else if (roll < 0.9) {
        const user = tokens.use({ digest: name, index: 7 }, nowMs, 30);
        assert.equal(user, usedMs.has(name) ? name : null);
        if (user !== null) usedMs.set(name, nowMs);
      } else if (roll < 0.95) {
        tokens.forgetUser(name);
        usedMs.delete(name);
      } else if (roll < 0.99) {
        const previous = tokens;
        tokens = new SimpleTokens();
        tokens.inherit(previous, (user) => user !== name);
        usedMs.delete(name);
      } else {
        tokens.clear();
        usedMs.clear();
      }
    }
  });

  it("new letters are random, and their digest does not contain them", () => {
    const made = new Set(Array.from({ length: 1_000 }, newTokenPrefix));
    assert.equal(made.size, 1_000);
    for (const prefix of made) assert.match(prefix, /^[a-zA-Z]{16}$/);
    assert.match(digestOf(LETTERS), /^[\w-]{43}$/);
  });
});

describe("Tokens of Auth", () => {
  it("end when the user is deleted, the password changes, or authentication is disabled", () => {
    for (const end of ["delete", "password", "disable"] as const) {
      const auth = enabledAuth();
      auth.addUser("ann", text("h"), false);
      auth.addUser("bob", text("h"), false);
      auth.tokens.grant(digestOf(LETTERS), "ann", 7, 0);
      auth.tokens.grant(digestOf("ponmlkjihgfedcba"), "bob", 8, 0);
      if (end === "delete") auth.deleteUser("ann");
      else if (end === "password") auth.changePassword("ann", text("i"));
      else auth.disable();
      assert.equal(auth.tokens.use(TOKEN, 1, TTL_MS), null, end);
      assert.equal(auth.tokens.size, end === "disable" ? 0 : 1, "other users keep theirs");
    }
  });

  it("survive a snapshot if the user has the same password in it", () => {
    const before = enabledAuth();
    const now = enabledAuth(new Records());
    for (const [name, password] of [
      ["same", "h"],
      ["changed", "h"],
      ["gone", "h"],
    ] as const) {
      before.addUser(name, text(password), false);
      before.tokens.grant(digestOf(name), name, 7, 0);
    }
    now.addUser("same", text("h"), false);
    now.addUser("changed", text("i"), false);
    now.inheritTokens(before);
    assert.equal(now.tokens.use({ digest: digestOf("same"), index: 7 }, 1, TTL_MS), "same");
    assert.equal(now.tokens.size, 1);
  });
});
