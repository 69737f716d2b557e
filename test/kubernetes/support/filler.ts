/** Fills a database to its quota, or a prefix to its limit. The program runs in the toolbox. */
import type { Toolbox } from "./toolbox.ts";

const CHUNK_BYTES = 256 * 1024;

/**
 * Writes random bytes, which do not compress: to new keys under the prefix, or without one always to the same key. Prints the
 * number of writes once one is rejected.
 */
const PROGRAM = `
import { randomBytes } from "node:crypto";
const { Client } = await import("/opt/quorate/dist/src/client/client.js");
const [endpoint, times, prefix] = process.argv.slice(1);
const tls = { ca: { file: "/tls/ca.crt" }, cert: { file: "/tls/tls.crt" }, key: { file: "/tls/tls.key" } };
const client = new Client({ endpoints: [endpoint], tls });
let count = 0;
try {
  for (; count < Number(times); count++) await client.kv.put(prefix === undefined ? "history" : prefix + count, randomBytes(${CHUNK_BYTES}));
} catch (thrown) {
  if (!/database space exceeded/.test(String(thrown))) throw thrown;
}
await client.close();
console.log(count);
`;

/**
 * Resolves with the number of bytes written before a write was rejected. Throws if that takes `limitBytes` or more. Without a
 * prefix, almost all of the data is old revisions.
 */
export async function fillUp(
  box: Toolbox,
  endpoint: string,
  limitBytes: number,
  prefix: string | null = null,
): Promise<number> {
  const written = await writeUpTo(box, endpoint, limitBytes, prefix);
  if (written >= limitBytes) throw new Error(`${limitBytes} bytes were taken, and none refused`);
  return written;
}

/** Resolves with the number of bytes written, which is below `bytes` only if a write was rejected. */
export async function writeUpTo(
  box: Toolbox,
  endpoint: string,
  bytes: number,
  prefix: string | null,
): Promise<number> {
  const times = Math.ceil(bytes / CHUNK_BYTES);
  const operands = [endpoint, `${times}`, ...(prefix === null ? [] : [prefix])];
  const count = await box.run("node", "--input-type=module", "-e", PROGRAM, ...operands);
  return Number(count) * CHUNK_BYTES;
}
