/** Encryption of what a store gets. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { ClaimStore } from "../../../../src/backup/claim.ts";
import { SealedStore } from "../../../../src/backup/sealed-store.ts";
import { savedForms } from "../../../support/saved-forms.ts";

const [NEW, OLD] = ["ab".repeat(32), Buffer.alloc(32, 7).toString("base64")];

describe("a store with a key file", () => {
  const root = mkdtempSync(join(tmpdir(), "quorate-sealed-"));
  const keyFile = join(root, "keys");
  const { signal } = new AbortController();
  after(() => rmSync(root, { recursive: true }));

  function open(file: string | null = keyFile): SealedStore {
    return new SealedStore(new ClaimStore(root), file);
  }

  async function put(store: SealedStore, key: string, text: string): Promise<void> {
    async function* body(): AsyncGenerator<Uint8Array> {
      for (const letter of text) yield await Promise.resolve(Buffer.from(letter));
    }
    await store.put(key, body(), { owner: "a", signal });
  }

  async function get(store: SealedStore, key: string): Promise<string> {
    const chunks: Uint8Array[] = [];
    for await (const chunk of store.get(key, signal)) chunks.push(chunk);
    return Buffer.concat(chunks).toString();
  }

  it("reads what older keys have encrypted, and what was never encrypted", async () => {
    await put(open(null), "a/plain", "short");
    writeFileSync(keyFile, `${OLD}\n`);
    const store = open();
    await put(store, "a/old", "one");
    writeFileSync(keyFile, `${NEW}\n${OLD}\n`);
    await put(store, "a/new", "two");
    for (const [key, text] of [
      ["a/plain", "short"],
      ["a/old", "one"],
      ["a/new", "two"],
    ] as const)
      assert.equal(await get(store, key), text);
    const ids = ["a/old", "a/new"].map((key) => readFileSync(join(root, key)).subarray(8, 16));
    assert.notDeepEqual(ids[0], ids[1], "the first line encrypts at once");
  });

  it("leaves descriptions readable, which hold no keys and values", async () => {
    writeFileSync(keyFile, NEW);
    await put(open(), "a/manifest.json", "{}");
    assert.equal(readFileSync(join(root, "a/manifest.json"), "utf8"), "{}");
  });

  it("names the object and the key if the key is missing, and an object that was changed", async () => {
    writeFileSync(keyFile, OLD);
    await put(open(), "a/secret", "x");
    writeFileSync(keyFile, NEW);
    for (const store of [open(), open(null)])
      await assert.rejects(get(store, "a/secret"), {
        reason: "Misconfigured",
        message: /a\/secret: it is encrypted with the key [0-9a-f]{16}, .*--encryption-key-file/,
      });
    writeFileSync(keyFile, OLD);
    const bytes = readFileSync(join(root, "a/secret"));
    writeFileSync(join(root, "a/secret"), bytes.subarray(0, -1));
    await assert.rejects(get(open(), "a/secret"), { reason: "SnapshotDamaged" });
  });

  it("reads the same key from every form of its file", async () => {
    writeFileSync(keyFile, OLD);
    await put(open(), "a/secret", "x");
    for (const [form, bytes] of savedForms(`# clé\n${OLD}\n`)) {
      writeFileSync(keyFile, bytes);
      assert.equal(String(await get(open(), "a/secret")), "x", form);
    }
  });

  it("is not opened with a key file that is wrong or missing", () => {
    writeFileSync(keyFile, "hunter2");
    assert.throws(() => open(), /--encryption-key-file=.*keys: line 1 is not a key/);
    assert.throws(() => open(join(root, "none")), /ENOENT/);
  });
});
