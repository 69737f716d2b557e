/** Detects requests that exceed a member's --max-request-bytes. A client has no way to ask for that limit. */
import { type Client, ClientError, compare } from "../../../src/client/client.ts";
import { CtlError, Exit } from "./exit.ts";

/** Values up to this size, about ten times the default limit, are read without asking the member whether it would accept them. */
const UNCHECKED_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Returns whether the error says that a request was too large, and so was not applied. There are two such errors, because gRPC
 * rejects the largest requests before etcd's own check sees them.
 */
export function isTooLarge(thrown: unknown): boolean {
  if (!(thrown instanceof ClientError)) return false;
  const isFromGrpc = thrown.code === "resourceExhausted" && /larger than max/.test(thrown.message);
  return isFromGrpc || thrown.is("requestTooLarge");
}

/**
 * Reads the value of a put from `pieces`. Each time that a large value has doubled in size, sends a read-only request of that
 * size to the member, and fails if the member rejects it. So endless input cannot fill the memory.
 */
export async function readValue(
  pieces: AsyncIterable<Buffer>,
  connect: () => Promise<Client>,
): Promise<Buffer> {
  const parts: Buffer[] = [];
  let bytes = 0;
  let nextCheckBytes = UNCHECKED_BYTES_MAX;
  for await (const piece of pieces) {
    parts.push(piece);
    bytes += piece.length;
    if (bytes <= nextCheckBytes) continue;
    if (!(await accepts(await connect(), nextCheckBytes)))
      throw new CtlError(
        Exit.error,
        `the value is too large: standard input has more than ${nextCheckBytes / 1024 ** 2} MiB, which exceeds the member's --max-request-bytes`,
      );
    nextCheckBytes *= 2;
  }
  return Buffer.concat(parts);
}

/** Whether the member accepts a request of this size. The probe is a transaction that only compares, and so changes nothing. */
async function accepts(client: Client, bytes: number): Promise<boolean> {
  try {
    await client.kv
      .txn()
      .if(compare.value("size", "=", Buffer.alloc(bytes)))
      .commit();
  } catch (thrown) {
    if (isTooLarge(thrown)) return false;
    // A member checks the size before the permission, so "permission denied" means that the size was accepted.
    if (!(thrown instanceof ClientError && thrown.is("permissionDenied"))) throw thrown;
  }
  return true;
}
