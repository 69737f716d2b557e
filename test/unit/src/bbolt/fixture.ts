/** Database files in memory. */
import type { BoltRow } from "../../../../src/bbolt/reader.ts";
import { BoltFile } from "../../../../src/bbolt/reader.ts";
import type { ByteSource } from "../../../../src/bbolt/pages.ts";
import { type BucketPlan, BoltWriter } from "../../../../src/bbolt/writer.ts";

/** The content of a file: rows by bucket, in key order. */
export type Content = ReadonlyMap<string, readonly (readonly [key: Buffer, value: Buffer])[]>;

export function planOf(name: string, rows: readonly BoltRow[]): BucketPlan {
  return {
    name,
    count: rows.length,
    bytes: rows.reduce((sum, [key, value]) => sum + key.length + value.length, 0),
    keyBytesMax: rows.reduce((most, [key]) => Math.max(most, key.length), 0),
  };
}

/** `slack` is added to the planned size of each bucket, and becomes free pages. */
export function writeFile(content: Content, slack = 0): Buffer {
  const plans = [...content].map(([name, rows]) => planOf(name, rows));
  const writer = new BoltWriter(plans.map((plan) => ({ ...plan, bytes: plan.bytes + slack })));
  const parts: Buffer[] = [];
  const take = (): void => void parts.push(Buffer.from(writer.take().bytes));
  for (const [name, rows] of content) {
    writer.begin(name);
    for (const [key, value] of rows) {
      writer.add(key, value);
      take();
    }
    writer.end();
  }
  while (!writer.finish()) take();
  take();
  return Buffer.concat(parts);
}

export function sourceOf(bytes: Buffer): ByteSource {
  return {
    size: bytes.length,
    read: (offset, length) => Promise.resolve(bytes.subarray(offset, offset + length)),
  };
}

/** Reads and checks the whole file. */
export async function readFile(bytes: Buffer): Promise<Map<string, BoltRow[]>> {
  const file = await BoltFile.open(sourceOf(bytes));
  const scan = await file.scan();
  const content = new Map<string, BoltRow[]>();
  for (const bucket of scan.buckets) {
    const rows: BoltRow[] = [];
    for await (const part of scan.rows(bucket)) rows.push(...part);
    content.set(bucket, rows);
  }
  await scan.finish();
  return content;
}
