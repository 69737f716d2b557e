import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { crc32 as zlibCrc32 } from "node:zlib";

import { crc32, crc32c } from "../../../../src/base/checksum.ts";
import { Prng } from "../../../../src/base/prng.ts";

const TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
  return crc;
});

function plainCrc32c(bytes: Uint8Array, before: number): number {
  let crc = ~before;
  for (const byte of bytes) crc = (crc >>> 8) ^ (TABLE[(crc ^ byte) & 0xff] as number);
  return ~crc >>> 0;
}

/** Every remainder that vector instructions can leave, for short and for long inputs. */
const LENGTHS = [0, 1536, 32_768, 32_768 + 1536, 65_536].flatMap((edge) =>
  Array.from({ length: 70 }, (_, at) => Math.max(0, edge - 3) + at),
);

for (const [name, crc, reference] of [
  ["crc32", crc32, zlibCrc32],
  ["crc32c", crc32c, plainCrc32c],
] as const) {
  describe(name, () => {
    for (const Memory of [ArrayBuffer, SharedArrayBuffer]) {
      it(`equals the definition at any length, offset and start, in ${Memory.name}`, () => {
        const random = new Prng(1);
        const memory = new Uint8Array(new Memory(200_000)).map(() => random.between(0, 256));
        const bytes = new Uint8Array(new Memory(memory.length));
        bytes.set(memory);
        const others = Array.from({ length: 30 }, () => random.between(0, 150_000));
        // In this order, what a long input leaves behind would spoil a shorter one.
        for (const length of [...others, ...LENGTHS.toReversed()]) {
          const from = random.between(0, 64);
          const before = random.chance(0.2) ? 0 : random.between(0, 2 ** 16) * 0x10001;
          const input = bytes.subarray(from, from + length);
          assert.equal(crc(input, before), reference(input, before), `${length} bytes`);
        }
        assert.deepEqual(Uint8Array.from(bytes), memory, "the input is unchanged");
      });
    }
  });
}
