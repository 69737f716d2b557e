/** Changes valid input as a fuzzer does: a few bytes, whole blocks, lengths and repetitions. */
import type { Prng } from "../../../src/base/prng.ts";

const BYTES_MAX = 256 * 1024;
/** Values at which lengths and numbers tend to overflow. */
const SPECIAL: readonly number[] = [0, 1, 0x7f, 0x80, 0xff];

export function mutate(random: Prng, samples: readonly Buffer[]): Buffer {
  let bytes: Buffer = Buffer.from(samples[random.between(0, samples.length)] as Buffer);
  const count = 1 + Math.floor(-Math.log(1 - random.next()) * 3);
  for (let change = 0; change < count; change++) {
    bytes = changeOnce(random, bytes, samples);
    if (bytes.length > BYTES_MAX) return bytes.subarray(0, BYTES_MAX);
  }
  return bytes;
}

function changeOnce(random: Prng, bytes: Buffer, samples: readonly Buffer[]): Buffer {
  if (bytes.length === 0) return Buffer.from([random.between(0, 256)]);
  const at = random.between(0, bytes.length);
  const end = Math.min(bytes.length, at + 1 + Math.floor(random.next() ** 4 * bytes.length));
  switch (random.between(0, 8)) {
    case 0:
      bytes[at] = (bytes[at] as number) ^ (1 << random.between(0, 8));
      return bytes;
    case 1:
      bytes[at] = SPECIAL[random.between(0, SPECIAL.length)] as number;
      return bytes;
    case 2:
      bytes[at] = random.between(0, 256);
      return bytes;
    case 3:
      return Buffer.concat([bytes.subarray(0, at), bytes.subarray(end)]);
    case 4:
      return Buffer.concat([bytes.subarray(0, end), bytes.subarray(at)]);
    case 5:
      return Buffer.from(bytes.subarray(0, at));
    case 6:
      bytes.fill(SPECIAL[random.between(0, SPECIAL.length)] as number, at, end);
      return bytes;
    default: {
      const other = samples[random.between(0, samples.length)] as Buffer;
      const from = random.between(0, other.length + 1);
      return Buffer.concat([bytes.subarray(0, at), other.subarray(from)]);
    }
  }
}
