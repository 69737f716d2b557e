/**
 * The rule by which clients and their connections share a memory account. A connection has room in two cases:
 *
 * - The bytes of all clients, of its own client, and of the connection itself add up to less than the limit. So one connection
 *   gets a third of the account, and one client half of it. A call of any size may then begin.
 * - The connection is light: with the new call, it has at most a quarter of an equal part of the account. A few large calls can
 *   fill the account for as long as their clients are slow, and light connections do not wait for them.
 */
import { type Caller, clientOf } from "../base/fair-queue.ts";
import type { ClientBytes, MemoryAccount, Waiter } from "../base/memory-account.ts";

/** Light connections can exceed the limit by this share of it, or by a few times as much if they grow more and more numerous. */
const LIGHT_SHARE = 1 / 4;

/** Bytes that a connection has in an account. It may have several of these objects, for example one for each call. */
export class ConnectionShare {
  readonly account: MemoryAccount;
  readonly caller: Waiter["caller"];
  bytes = 0;
  /** The client for which the bytes count. It is null while there are none, so that the connection can change its user. */
  #client: ClientBytes | null = null;
  #isClosed = false;

  constructor(account: MemoryAccount, caller: Caller) {
    this.account = account;
    this.caller = caller;
  }

  /** Whether a call of any size may begin. If no client has anything, nothing would ever make room, so one call may. */
  get hasRoom(): boolean {
    const { bytes, sharedBytesMax, clients } = this.account;
    return 3 * bytes < sharedBytesMax || clients.size === 0 || this.#unusedBytes() > 0;
  }

  /** The size of the largest call that may begin. */
  get roomBytes(): number {
    if (this.hasRoom) return Infinity;
    const client = this.#findClient();
    const ownBytes = client?.connections.get(this.caller.remoteAddress);
    const connections = (client?.connections.size ?? 0) + Number(ownBytes === undefined);
    const equalBytes = this.account.sharedBytesMax / this.#countClients() / connections;
    return Math.max(0, equalBytes * LIGHT_SHARE - (ownBytes ?? 0));
  }

  /** How much more the connection may keep of what could also be read again: its client's equal part of the room. */
  get spareBytes(): number {
    return Math.max(0, this.#unusedBytes() / 3 / this.#countClients());
  }

  /** Whether the whole account is used up, so that all clients wait, and this client has at least the average part of it. */
  get holdsUpOthers(): boolean {
    const { bytes, bytesMax, clients } = this.account;
    return bytes >= bytesMax && (this.#client?.bytes ?? 0) * clients.size >= bytes;
  }

  hasRoomFor(bytes: number): boolean {
    return bytes <= this.roomBytes;
  }

  /** Calls back in the client's turn once `bytes` have room, or once the caller has ended or this share is closed. */
  awaitRoom(bytes: number, resume: () => void): void {
    const hasRoom = (): boolean => this.#isClosed || this.hasRoomFor(bytes);
    this.account.wait({ caller: this.caller, hasRoom, resume });
  }

  /** Counts `bytes` more, or fewer if negative. It must be a whole number, or the sums would not return to 0. */
  add(bytes: number): void {
    if (bytes === 0 || this.#isClosed) return;
    const client = (this.#client ??= this.#findClient() ?? this.#addClient());
    const { remoteAddress } = this.caller;
    const connectionBytes = (client.connections.get(remoteAddress) ?? 0) + bytes;
    if (connectionBytes === 0) client.connections.delete(remoteAddress);
    else client.connections.set(remoteAddress, connectionBytes);
    client.bytes += bytes;
    this.bytes += bytes;
    this.account.add(bytes);
    if (client.bytes === 0) this.account.clients.delete(client.key);
    if (this.bytes === 0) this.#client = null;
  }

  /** Gives back all bytes for good, because the call or the connection has ended. */
  close(): void {
    this.add(-this.bytes);
    this.#isClosed = true;
  }

  #unusedBytes(): number {
    const { bytes, sharedBytesMax } = this.account;
    const client = this.#findClient();
    const connectionBytes = client?.connections.get(this.caller.remoteAddress) ?? 0;
    return sharedBytesMax - bytes - (client?.bytes ?? 0) - connectionBytes;
  }

  /** The number of clients that have bytes, with this one. */
  #countClients(): number {
    return this.account.clients.size + Number(this.#findClient() === undefined);
  }

  #findClient(): ClientBytes | undefined {
    return this.#client ?? this.account.clients.get(clientOf(this.caller));
  }

  #addClient(): ClientBytes {
    const client = { key: clientOf(this.caller), bytes: 0, connections: new Map<string, number>() };
    this.account.clients.set(client.key, client);
    return client;
  }
}
