/** Detects requests that exceed a member's --max-request-bytes. A client has no way to ask for that limit. */
import { type Client, ClientError, compare } from "../../../src/client/client.ts";
import { CtlError, Exit } from "./exit.ts";

/** Ten times the default limit. */
const UNCHECKED_BYTES_MAX = 16 * 1024 * 1024;

/** Such a request was not applied. gRPC rejects the largest ones before etcd's own check. */
export function isTooLarge(thrown: unknown): boolean {
  if (!(thrown instanceof ClientError)) return false;
  const isOfGrpc = thrown.code === "resourceExhausted" && /larger than max/.test(thrown.message);
  return isOfGrpc || thrown.is("requestTooLarge");
}

/** Collects the value of a put. Whenever a large one has doubled, a read of that size shows whether the member accepts it. */
export async function readValue(
  pieces: AsyncIterable<Buffer>,
  connect: () => Promise<Client>,
): Promise<Buffer> {
  const parts: Buffer[] = [];
  let [bytes, checkedAbove] = [0, UNCHECKED_BYTES_MAX];
  for await (const piece of pieces) {
    parts.push(piece);
    bytes += piece.length;
    if (bytes <= checkedAbove) continue;
    if (!(await accepts(await connect(), checkedAbove)))
      throw new CtlError(
        Exit.error,
        `the value is too large: standard input has more than ${checkedAbove / 1024 ** 2} MiB, which exceeds the member's --max-request-bytes`,
      );
    checkedAbove *= 2;
  }
  return Buffer.concat(parts);
}

async function accepts(client: Client, bytes: number): Promise<boolean> {
  try {
    await client.kv
      .txn()
      .if(compare.value("size", "=", Buffer.alloc(bytes)))
      .commit();
  } catch (thrown) {
    if (isTooLarge(thrown)) return false;
    // The size is checked before the permission.
    if (!(thrown instanceof ClientError && thrown.is("permissionDenied"))) throw thrown;
  }
  return true;
}
