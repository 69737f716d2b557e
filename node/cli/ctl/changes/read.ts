/** Reads the present keys for a comparison, in groups that fit into memory. */
import { type Client, ClientError, type KeyValue, op } from "../../../../src/client/client.ts";
import { isTooLarge } from "../too-large.ts";

const READ_BYTES = 4 * 1024 * 1024;
const READ_KEYS_FIRST = 4;
const READ_KEYS_MAX = 64;

/** The number of keys in the next read. The API cannot limit a read in bytes, so the number follows from the previous values. */
export class GroupSize {
  keys = READ_KEYS_FIRST;

  /** The next group may be twice as large, as long as values like the largest of these add up to about `READ_BYTES`. */
  adaptTo(rows: readonly { readonly value: Uint8Array }[]): void {
    if (rows.length === 0) return;
    const fitting = Math.ceil(READ_BYTES / Math.max(1, ...rows.map(({ value }) => value.length)));
    this.keys = Math.min(READ_KEYS_MAX, 2 * this.keys, fitting);
  }
}

/** Returns the row of each key, or null if it does not exist. Uses one transaction, unless that exceeds the member's limits. */
export async function readKeys(
  client: Client,
  keys: readonly Uint8Array[],
): Promise<readonly (KeyValue | null)[]> {
  try {
    const reads = keys.map((key) => op.get(key));
    const txn = client.kv.txn().do(...reads);
    return (await txn.commit()).responses;
  } catch (thrown) {
    const isTooMany = thrown instanceof ClientError && thrown.is("tooManyOps");
    if (keys.length <= 1 || !(isTooMany || isTooLarge(thrown))) throw thrown;
    const half = Math.ceil(keys.length / 2);
    const parts = [keys.slice(0, half), keys.slice(half)];
    return (await Promise.all(parts.map((part) => readKeys(client, part)))).flat();
  }
}
