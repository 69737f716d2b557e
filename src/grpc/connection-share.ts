/**
 * Divides an account among clients and their connections.
 *
 * A connection has room while the bytes of all clients, of its own client, and of the connection itself add up to less than the
 * limit. So one connection gets a third of the account, and one client half of it, which always leaves room for lighter ones.
 */
import { type Caller, clientOf } from "../base/fair-queue.ts";
import type { ClientBytes, MemoryAccount } from "../base/memory-account.ts";

/** The bytes that one connection has in an account. */
export class ConnectionShare {
  readonly account: MemoryAccount;
  readonly caller: Caller;
  #bytes = 0;
  /** The client for which the bytes count. It is null while there are none, so that the connection can change its user. */
  #client: ClientBytes | null = null;
  #isClosed = false;

  constructor(account: MemoryAccount, caller: Caller) {
    this.account = account;
    this.caller = caller;
  }

  get hasRoom(): boolean {
    const { bytes, bytesMax, clients } = this.account;
    if (3 * bytes < bytesMax) return true;
    const client = this.#client ?? clients.get(clientOf(this.caller));
    return bytes + (client?.bytes ?? 0) + this.#bytes < bytesMax;
  }

  /** Whether the whole account is used up, so that all clients wait, and this client has at least the average part of it. */
  get holdsUpOthers(): boolean {
    const { bytes, bytesMax, clients } = this.account;
    return bytes >= bytesMax && (this.#client?.bytes ?? 0) * clients.size >= bytes;
  }

  /** Counts `bytes` more, or fewer if negative. It must be a whole number, or the sums would not return to 0. */
  add(bytes: number): void {
    if (bytes === 0 || this.#isClosed) return;
    const client = (this.#client ??= this.#findClient());
    client.bytes += bytes;
    this.#bytes += bytes;
    this.account.add(bytes);
    if (client.bytes === 0) this.account.clients.delete(client.key);
    if (this.#bytes === 0) this.#client = null;
  }

  /** Gives back all bytes, because the connection is lost. */
  close(): void {
    this.add(-this.#bytes);
    this.#isClosed = true;
  }

  #findClient(): ClientBytes {
    const key = clientOf(this.caller);
    const client = this.account.clients.get(key) ?? { key, bytes: 0 };
    this.account.clients.set(key, client);
    return client;
  }
}
