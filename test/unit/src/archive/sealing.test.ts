import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import {
  Opener,
  parseSealingKeys,
  SEALED_HEAD_BYTES,
  Sealer,
} from "../../../../src/archive/sealing.ts";
import { decodeLoosely } from "../../../../src/base/text.ts";

const BLOCK = 64 * 1024;
const [KEY, OTHER] = parseSealingKeys(
  `${"ab".repeat(32)}\n# old\n\n  ${Buffer.alloc(32, 7).toString("base64")}\r\n`,
);

function seal(bytes, key = KEY, piece = 50_000) {
  const sealer = new Sealer(key);
  const parts = [sealer.head];
  for (let at = 0; at < bytes.length; at += piece)
    parts.push(sealer.add(bytes.subarray(at, at + piece)));
  return Buffer.concat([...parts, sealer.end()]);
}

function open(sealed, keys = [KEY], piece = 70_000) {
  const opener = new Opener(sealed.subarray(0, SEALED_HEAD_BYTES), keys);
  const parts = [];
  for (let at = SEALED_HEAD_BYTES; at < sealed.length; at += piece)
    parts.push(opener.add(sealed.subarray(at, at + piece)));
  return Buffer.concat([...parts, opener.end()]);
}

describe("a sealed file", () => {
  it("is opened again, whatever its size", () => {
    for (const size of [0, 1, BLOCK - 1, BLOCK, BLOCK + 1, 2 * BLOCK, 3 * BLOCK + 9]) {
      const plain = randomBytes(size);
      assert.ok(open(seal(plain)).equals(plain), `${size} bytes`);
    }
  });

  it("shows nothing of its content, and is different each time", () => {
    const plain = Buffer.from("a text that is easily recognized");
    const [one, two] = [seal(plain), seal(plain)];
    assert.equal(one.includes("recognized"), false);
    assert.notDeepEqual(one.subarray(SEALED_HEAD_BYTES), two.subarray(SEALED_HEAD_BYTES));
  });

  it("is rejected if anything was changed, moved or cut off", () => {
    const sealed = seal(randomBytes(2 * BLOCK + 5));
    const changed = { code: "corruption", message: /was modified or truncated/ };
    for (const at of [16, 30, 70, 76, 76 + BLOCK, sealed.length - 1]) {
      const copy = Buffer.from(sealed);
      copy[at] ^= 1;
      assert.throws(() => open(copy), changed, `byte ${at}`);
    }
    const size = BLOCK + 16;
    const blocks = [0, 1, 2].map((at) =>
      sealed.subarray(SEALED_HEAD_BYTES + at * size, SEALED_HEAD_BYTES + (at + 1) * size),
    );
    const head = sealed.subarray(0, SEALED_HEAD_BYTES);
    for (const order of [[], [0], [0, 1], [1, 0, 2], [0, 2], [0, 1, 2, 2]]) {
      const other = Buffer.concat([head, ...order.map((at) => blocks[at])]);
      assert.throws(() => open(other), changed, order.join());
    }
  });

  it("is opened by each key of the file, and names the key that is missing", () => {
    const plain = Buffer.from("x");
    const old = seal(plain, OTHER);
    assert.ok(open(old, [KEY, OTHER]).equals(plain));
    assert.throws(() => open(old, [KEY]), {
      code: "configuration",
      message: new RegExp(`with the key ${OTHER.id.toString("hex")}, which is not in the key file`),
    });
  });
});

describe("a key file", () => {
  it("is rejected without showing what is in it", () => {
    for (const text of ["", "# nothing", "secret", `${"ab".repeat(32)}\nsecret`]) {
      assert.throws(
        () => parseSealingKeys(text),
        ({ code, message }) => {
          assert.equal(code, "configuration");
          assert.match(message, /openssl rand -base64 32/);
          assert.doesNotMatch(message, /secret/);
          return true;
        },
      );
    }
    assert.throws(() => parseSealingKeys(`${"ab".repeat(32)}\nsecret`), /line 2 is not a key/);
  });

  it("names the encoding as the cause if a key was appended in another one", () => {
    const line = `${"ab".repeat(32)}\r\n`;
    const [narrow, wide] = [Buffer.from(line), Buffer.from(`\ufeff${line}`, "utf16le")];
    for (const bytes of [Buffer.concat([narrow, wide]), Buffer.concat([wide, narrow])]) {
      assert.throws(
        () => parseSealingKeys(decodeLoosely(bytes)),
        /line 2 has characters that no key has: save the whole file as UTF-8/,
      );
    }
  });
});
