import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { readRootPasswords } from "../../../../src/backup/transfer/root-passwords.ts";
import { scratch } from "../../../support/fixtures/offline.ts";

describe("the file of --root-passwords", () => {
  const folder = scratch();
  const path = join(folder.path, "passwords");
  after(() => folder[Symbol.dispose]());

  function read(content: string | Buffer): readonly string[] {
    writeFileSync(path, content);
    return readRootPasswords(path);
  }

  it("may have one password, even one that is valid JSON", () => {
    assert.equal(read("open sesame\n")[0], "open sesame");
    assert.equal(read(Buffer.from("\ufeffopen sesame\r\n", "utf16le"))[0], "open sesame");
    assert.equal(read("123456\n")[0], "123456");
  });

  it("may have a list, or be missing", () => {
    assert.deepEqual(read('[\n "new",\n "[old"\n]\n'), ["new", "[old"]);
    assert.deepEqual(read("[]"), []);
    assert.deepEqual(readRootPasswords(join(folder.path, "missing")), []);
  });

  it("is named, but not quoted, if it has anything else", () => {
    for (const content of ["", "[sesame]", '["sesame"', "[123]", "open\nsesame", "sesame\0"])
      assert.throws(() => read(content), {
        reason: "Misconfigured",
        message: /^--root-passwords=(?!.*sesame)/s,
      });
  });
});
