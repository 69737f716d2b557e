import assert from "node:assert/strict";
import { it } from "node:test";
import { encodeFields } from "../../../../src/etcd-files/fields.ts";
import { v2KeysOf } from "../../../../src/etcd-files/v2-keys.ts";

const request = (method: string, path: string, more = {}): Buffer =>
  encodeFields({ 1: 7, 2: Buffer.from(method), 3: Buffer.from(path), ...more });

it("finds users' keys in a snapshot and in later entries, but neither directories nor etcd's own keys", () => {
  const later = [
    request("PUT", "/0/version"),
    request("QGET", "/1/read"),
    request("PUT", "/1/folder", { 5: 1 }),
    request("PUT", "/1/later"),
    request("POST", "/1/queue"),
    encodeFields({ 3: Buffer.from("/1/v3") }),
    Buffer.alloc(0),
  ];
  assert.deepEqual(v2KeysOf(["/0/version", "/1/early"], later), ["/early", "/later", "/queue/"]);
});

it("leaves out a key only if its deletion cannot have failed", () => {
  const later = [
    request("DELETE", "/1/a"),
    request("DELETE", "/1/b", { 6: Buffer.from("value") }),
    request("DELETE", "/1/c"),
    request("DELETE", "/1/d", { 12: 1 }),
  ];
  assert.deepEqual(v2KeysOf(["/1/a", "/1/b", "/1/c/1", "/1/d/1", "/1/dd"], later), [
    "/b",
    "/c/1",
    "/dd",
  ]);
});
