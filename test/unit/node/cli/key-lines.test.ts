import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseKeyLine, toKeyLine } from "../../../../node/cli/base/key-lines.ts";

describe("a key in a line of JSON", () => {
  it("is readable if it is text, and never changes on its way", () => {
    const [text, bytes] = [Buffer.from('/a"ü\n'), Buffer.from([0, 255, 10])];
    assert.equal(toKeyLine(text, Buffer.from("x"), false), '{"key":"/a\\"ü\\n","value":"x"}\n');
    assert.equal(toKeyLine(Buffer.from("k"), bytes, false), '{"key":"k","valueBase64":"AP8K"}\n');
    for (const key of [text, bytes])
      for (const value of [text, bytes, Buffer.alloc(0)])
        for (const isLeased of [false, true])
          assert.deepEqual(parseKeyLine(toKeyLine(key, value, isLeased), "f", 1), {
            key,
            value,
            isLeased,
          });
  });

  it("counts as leased if it has no mark and ends with a lease ID, as a lock in an old extract does", () => {
    const isLeased = (line: string): boolean => parseKeyLine(line, "f", 1).isLeased;
    const lock = "/job/694d9c3f5a1b2c07";
    assert.equal(isLeased(JSON.stringify({ key: lock, value: "" })), true);
    assert.equal(isLeased(toKeyLine(Buffer.from(lock), Buffer.alloc(0), false)), false);
    for (const key of ["/log/1700000000000", "/color/ff00aa", `${lock}0`])
      assert.equal(isLeased(JSON.stringify({ key, value: "" })), false, key);
    assert.throws(() => isLeased('{"key":"a","value":"","leased":"no"}'), /true or false/);
  });

  it("is not taken from etcd's JSON, in which the same fields are base64", () => {
    const row = '{"key":"L2E=","create_revision":2,"mod_revision":2,"version":1,"value":"eA=="}';
    for (const line of [row, `{"header":{},"kvs":[${row}]}`])
      assert.throws(() => parseKeyLine(line, "f", 7), /line 7 is output of 'get -w json'.*undo/);
  });

  it("may have a revision if it cannot be a row of etcd's JSON", () => {
    for (const [key, value] of [
      ["/x", "abcd"],
      ["abcd", "plain"],
    ]) {
      const line = JSON.stringify({ key, value, mod_revision: 7 });
      assert.deepEqual(parseKeyLine(line, "f", 1), {
        key: Buffer.from(key),
        value: Buffer.from(value),
        isLeased: false,
      });
    }
  });

  it("is rejected with its line if something is missing or ambiguous", () => {
    const lines = [
      "x",
      "null",
      "[]",
      '{"key":"a"}',
      '{"value":"a"}',
      '{"key":"","value":"a"}',
      '{"key":"a","keyBase64":"YQ==","value":"a"}',
      '{"key":"a","valueBase64":"?"}',
      '{"key":1,"value":"a"}',
    ];
    for (const line of lines)
      assert.throws(
        () => parseKeyLine(line, "f", 7),
        /^QuorateError: f: line 7 is not a key/,
        line,
      );
  });
});
