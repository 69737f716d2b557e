import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  LineDecoder,
  decodeLines,
  decodePassword,
  decodePemFile,
  decodeText,
  possiblePasswords,
} from "../../../../src/base/text.ts";
import { savedForms } from "../../../support/saved-forms.ts";

/** In UTF-16, the bytes of these letters contain those of a line feed, also across two letters. */
const TEXT = "a é\n\u010a\u0a05\u0100\u0a05😀\nlast\n";

describe("text", () => {
  it("of any size may not have a line without an end", async () => {
    const pieces = Array<Buffer>(17).fill(Buffer.alloc(8 * 1024 * 1024, "a"));
    await assert.rejects(decodeLines("f", pieces).next(), /f: line 1 is longer than 128 MiB/);
  });

  it("is the same in every form", () => {
    for (const [form, bytes] of savedForms(TEXT))
      assert.equal(decodeText("f", bytes).trimEnd(), TEXT.trimEnd(), form);
    assert.equal(decodeText("f", Buffer.from("a\rb\r")), "a\nb\n");
    assert.equal(decodeText("f", Buffer.from("\ufeffa\n\ufeffb\ufeff")), "a\nb\ufeff");
  });

  it("has the same lines if it arrives byte by byte", () => {
    for (const [form, bytes] of savedForms(TEXT)) {
      const decoder = new LineDecoder("f");
      const lines: string[] = [];
      for (const byte of bytes) {
        decoder.add(Uint8Array.of(byte));
        const line = decoder.next();
        if (line !== null) lines.push(line);
      }
      assert.deepEqual(lines.slice(0, 3), TEXT.split("\n").slice(0, 3), form);
    }
  });

  it("is rejected in other encodings, with the line and without its content", () => {
    const cases = [
      [Buffer.from("one\ncaf\xe9\n", "latin1"), 2],
      [Buffer.from("fffe0000610000000a000000", "hex"), 1],
      [Buffer.from("\ufeffa\nb\nc", "utf16le").subarray(0, -1), 3],
    ] as const;
    for (const [bytes, line] of cases) {
      assert.throws(() => decodeText("f", bytes), {
        code: "configuration",
        message: `f is neither UTF-8 nor UTF-16, see line ${line}: save it as UTF-8`,
      });
    }
  });
});

describe("a password", () => {
  it("keeps its spaces and inner lines, and loses what an editor added", () => {
    for (const password of ["pw", " p w ", "two\nlines"]) {
      for (const [form, bytes] of savedForms(`${password}\n`))
        assert.equal(decodePassword("f", bytes), password, form);
    }
  });

  it("may also be what earlier releases made of its file", () => {
    assert.deepEqual(possiblePasswords(Buffer.from("pw")), ["pw"]);
    assert.deepEqual(possiblePasswords(Buffer.from("\ufeffpw\n")), [
      "pw",
      "\ufeffpw",
      "\ufeffpw\n",
    ]);
    assert.deepEqual(possiblePasswords(Buffer.from("caf\xe9", "latin1")), ["caf\ufffd"]);
  });
});

describe("PEM", () => {
  const block = "-----BEGIN A-----\nAAAA\n-----END A-----";

  it("may have comments in any encoding, and blocks that were joined", () => {
    const commented = Buffer.from(`name: caf\xe9\n${block}`, "latin1");
    assert.ok(decodePemFile(commented).toString().endsWith(`\n${block}`));
    for (const joint of ["", "\ufeff", "\r\n\ufeff"])
      assert.equal(String(decodePemFile(Buffer.from(block + joint + block))), `${block}\n${block}`);
  });

  it("is told from DER, which stays as it is", () => {
    const der = Buffer.from("30820d0aff000d", "hex");
    assert.deepEqual(decodePemFile(der), der);
  });
});
