import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  LineDecoder,
  decodeLines,
  decodePassword,
  decodeLoosely,
  decodeText,
  possiblePasswords,
} from "../../../../src/base/text.ts";
import { decodePemFile } from "../../../../src/base/user-file.ts";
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

  it("has the same lines in pieces of any size, and leaves the bytes after a line as they are", () => {
    const value = Buffer.from("e900ff0a0d", "hex");
    for (const [form, bytes] of savedForms(TEXT)) {
      const expected = decodeText("f", bytes).split("\n").slice(0, -1);
      const input = Buffer.concat([bytes, value]);
      for (let size = 1; size <= input.length; size++) {
        const decoder = new LineDecoder("f");
        const lines: string[] = [];
        for (let at = 0; at < input.length; at += size) {
          decoder.add(input.subarray(at, at + size));
          lines.push(...decoder.lines().take(expected.length - lines.length));
        }
        assert.deepEqual([lines, decoder.take()], [expected, value], `${form}, ${size} bytes`);
      }
    }
  });

  it("is rejected in other encodings, with the line and without its content", () => {
    const cases = [
      [Buffer.from("one\ncaf\xe9\n", "latin1"), 2],
      [Buffer.from("one\n", "utf16le"), 1],
      [Buffer.from("one\n", "utf16le").swap16(), 1],
      [Buffer.from("one\nt\0o"), 2],
      [Buffer.from("one\ncafé").subarray(0, -1), 2],
      [Buffer.from("\ufeffa\n\ud800\n", "utf16le"), 2],
      [Buffer.from("fffe0000610000000a000000", "hex"), 1],
      [Buffer.from("\ufeffa\nb\nc", "utf16le").subarray(0, -1), 3],
    ] as const;
    for (const [bytes, line] of cases) {
      assert.throws(() => decodeText("f", bytes), {
        code: "configuration",
        message: `f: line ${line} is not UTF-8 text: save it as UTF-8`,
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
    const unmarked = Buffer.from("café\r\n", "utf16le");
    for (const bytes of [unmarked, Buffer.from(unmarked).swap16()])
      assert.equal(possiblePasswords(bytes)[0], "café");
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

  it("loses no block if a file in UTF-16 was appended, or has no mark", () => {
    const wide = Buffer.from(`${block}\r\n`, "utf16le");
    const joined = Buffer.concat([Buffer.from(`${block}\n`), Buffer.from("fffe", "hex"), wide]);
    assert.equal(String(decodePemFile(joined)), `${block}\n${block}\n`);
    assert.equal(decodeLoosely(wide), `${block}\n`);
  });

  it("is told from DER, which stays as it is", () => {
    const der = Buffer.from("30820d0aff000d", "hex");
    assert.deepEqual(decodePemFile(der), der);
  });
});
