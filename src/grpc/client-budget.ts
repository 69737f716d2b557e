/**
 * Divides a budget of memory among clients and their connections.
 *
 * A connection has room while the bytes of all clients, of its own client, and of the connection itself add up to less than the
 * budget. So one connection gets a third of the budget, and one client half of it, which always leaves room for lighter ones.
 */
import { type Caller, clientOf } from "../base/fair-queue.ts";

interface Client {
  readonly key: string;
  bytes: number;
}

export class ClientBudget {
  readonly bytesMax: number;
  bytes = 0;
  /** The clients that have bytes, by `clientOf`. */
  readonly clients: Map<string, Client> = new Map();

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }
}

/** The bytes that one connection has in a budget. */
export class ConnectionShare<Budget extends ClientBudget = ClientBudget> {
  readonly budget: Budget;
  readonly #caller: Caller;
  #bytes = 0;
  /** The client for which the bytes count. It is null while there are none, so that the connection can change its user. */
  #client: Client | null = null;
  #isClosed = false;

  constructor(budget: Budget, caller: Caller) {
    this.budget = budget;
    this.#caller = caller;
  }

  get hasRoom(): boolean {
    const { bytes, bytesMax, clients } = this.budget;
    if (3 * bytes < bytesMax) return true;
    const client = this.#client ?? clients.get(clientOf(this.#caller));
    return bytes + (client?.bytes ?? 0) + this.#bytes < bytesMax;
  }

  /** Whether the whole budget is used up, so that all clients wait, and this client has at least the average part of it. */
  get holdsUpOthers(): boolean {
    const { bytes, bytesMax, clients } = this.budget;
    return bytes >= bytesMax && (this.#client?.bytes ?? 0) * clients.size >= bytes;
  }

  /** Counts `bytes` more, or fewer if negative. It must be a whole number, or the sums would not return to 0. */
  add(bytes: number): void {
    if (bytes === 0 || this.#isClosed) return;
    const client = (this.#client ??= this.#findClient());
    client.bytes += bytes;
    this.#bytes += bytes;
    this.budget.bytes += bytes;
    if (client.bytes === 0) this.budget.clients.delete(client.key);
    if (this.#bytes === 0) this.#client = null;
  }

  /** Gives back all bytes, because the connection is lost. */
  close(): void {
    this.add(-this.#bytes);
    this.#isClosed = true;
  }

  #findClient(): Client {
    const key = clientOf(this.#caller);
    const client = this.budget.clients.get(key) ?? { key, bytes: 0 };
    this.budget.clients.set(key, client);
    return client;
  }
}
