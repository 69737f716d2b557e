import type { MemoryAccount } from "../../src/base/memory-account.ts";
import { ConnectionShare } from "../../src/grpc/connection-share.ts";

const HOSTS = 1_000;

/** Fills an account with the bytes of so many clients that no further call is light. The returned function empties it. */
export function fillAccount(account: MemoryAccount): () => void {
  const shares = Array.from(
    { length: HOSTS },
    (_, host) => new ConnectionShare(account, { remoteAddress: `host${host}:1` }),
  );
  for (const share of shares) share.add(Math.ceil(account.sharedBytesMax / HOSTS));
  return () => {
    for (const share of shares) share.close();
  };
}
