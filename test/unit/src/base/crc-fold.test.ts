// @slow
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, it } from "node:test";

import { crc32, crc32c } from "../../../../src/base/checksum.ts";

const SOURCE = new URL("../../../../src/base/checksum.ts", import.meta.url).href;
const BYTES = 50_000;

/** Both CRCs in a new process. `prepare` runs after the import, for which Node itself needs WebAssembly. */
function crcsAfter(prepare: string): unknown {
  const script = `
    const { crc32, crc32c } = await import(${JSON.stringify(SOURCE)});
    ${prepare};
    const bytes = Buffer.alloc(${BYTES}, "quorate");
    console.log(JSON.stringify([crc32(bytes, 7), crc32c(bytes, 7), crc32(bytes)]));`;
  const options = { encoding: "utf8", timeout: 30_000 } as const;
  return JSON.parse(execFileSync(process.execPath, ["--input-type=module", "-e", script], options));
}

describe("the CRC of a large value", () => {
  const bytes = Buffer.alloc(BYTES, "quorate");
  const expected = [crc32(bytes, 7), crc32c(bytes, 7), crc32(bytes)];

  it("needs no WebAssembly", () => {
    assert.deepEqual(crcsAfter("delete globalThis.WebAssembly"), expected);
  });

  it("needs no address space for an instance", () => {
    const prepare = `WebAssembly.Instance = function () { throw new RangeError("Out of memory"); }`;
    assert.deepEqual(crcsAfter(prepare), expected);
  });
});
