import assert from "node:assert/strict";
import { it } from "node:test";
import { inspect } from "node:util";
import { KeyValue } from "../../../../src/client/key-value.ts";

const numbers = { createRevision: 2, modRevision: 3, version: 2 };

function rowWith(value: Uint8Array): KeyValue {
  return new KeyValue({ key: Buffer.from("größe"), value, ...numbers, lease: 2n ** 63n - 1n });
}

it("a row's JSON has text, and every digit of the lease", () => {
  assert.deepEqual(JSON.parse(JSON.stringify(rowWith(Buffer.from("10")))), {
    key: "größe",
    value: "10",
    ...numbers,
    lease: "9223372036854775807",
  });
});

it("a row's JSON loses no byte", () => {
  for (const hex of ["", "00", "ff00", "efbbbf61", "eda080", "efbfbd"]) {
    const row = rowWith(new Uint8Array(Buffer.from(hex, "hex")));
    assert.equal(Buffer.from(JSON.parse(JSON.stringify(row)).value).toString("hex"), hex);
  }
});

it("a logged row shows text, and bytes that are not text", () => {
  assert.match(inspect([rowWith(Buffer.of(255))]), /key: 'größe',\s+value: <Buffer ff>/);
});
