/**
 * The queue in which clients take turns. A client is a user. Without a user, it is a host together with the name in its
 * certificate. Within a client's turn, its connections take turns too. The items of one connection stay in order.
 *
 * A turn lasts until its items have cost as much as the costliest item that the queue has had since it was last empty. So a
 * client with small items gets about as much as one with large items, and items of equal cost simply alternate. If costs
 * have no bound, `turnCostMax` keeps one very costly item from making all later turns long.
 */
import { assertDefined } from "./assert.ts";
import { withoutPort } from "./urls.ts";

/** Who wants something done. Each gRPC call is a `Caller`, and so is each connection. */
export interface Caller {
  /** The host and port, which identify the connection. */
  readonly remoteAddress: string;
  /** The authenticated user. Absent or empty if there is none, or if none is known yet. */
  readonly user?: string;
  readonly certificate?: { readonly subject: { readonly CN?: unknown } } | null;
  /** The gRPC method. */
  readonly path?: string;
}

/** The member itself, which takes turns like one more client. */
export const UPKEEP: Caller = { remoteAddress: "upkeep:0" };
/** For requests that a peer may have sent for any client. They share the turns of upkeep, like a second connection. */
export const UNKNOWN_CALLER: Caller = { remoteAddress: "upkeep:1" };

/** What one client has waiting in a queue. */
export interface Share {
  /** The caller of one of the items. */
  readonly caller: Caller;
  readonly items: number;
  /** The client's part of the cost of all waiting items, from 0 to 1. */
  readonly part: number;
}

interface Entry<Item> {
  readonly item: Item;
  readonly caller: Caller;
  readonly cost: number;
}

/** A client or a connection. It exists only while it has items. */
interface Party {
  readonly key: string;
  /** The cost of its waiting items. */
  cost: number;
  /** The cost of the items that it has been served in its current turn. */
  servedCost: number;
}

interface Client<Item> extends Party {
  /** In the order of their turns. */
  readonly lanes: Set<Lane<Item>>;
  items: number;
}

/** The items of one connection. They count for the client of the first item, even if the connection has several users. */
interface Lane<Item> extends Party {
  readonly client: Client<Item>;
  entries: Entry<Item>[];
}

/** Returns the user of a caller, or else the name in its certificate, or else an empty string. */
export function nameOf({ user = "", certificate }: Caller): string {
  const name = user === "" ? certificate?.subject.CN : user;
  return typeof name === "string" ? name : "";
}

/** Returns a text that is the same for all callers of one client. */
export function clientOf(caller: Caller): string {
  const { user = "" } = caller;
  // A host has no spaces, so no user can be mistaken for a host.
  return user === "" ? `${withoutPort(caller.remoteAddress)} ${nameOf(caller)}` : ` :${user}`;
}

export class FairQueue<Item> {
  readonly #clientsByKey = new Map<string, Client<Item>>();
  readonly #lanesByKey = new Map<string, Lane<Item>>();
  /** In the order of their turns. */
  readonly #clients = new Set<Client<Item>>();
  readonly #turnCostMax: number;
  #size = 0;
  #turnCost = 0;

  constructor(turnCostMax: number = Infinity) {
    this.#turnCostMax = turnCostMax;
  }

  get size(): number {
    return this.#size;
  }

  get clientCount(): number {
    return this.#clients.size;
  }

  /** `cost` must be a positive integer. Items with the same `laneKey` stay in order. */
  push(caller: Caller, item: Item, cost: number = 1, laneKey: string = caller.remoteAddress): void {
    const lane = this.#lanesByKey.get(laneKey) ?? this.#addLane(caller, laneKey);
    lane.entries.push({ item, caller, cost });
    this.#turnCost = Math.max(this.#turnCost, Math.min(cost, this.#turnCostMax));
    this.#count(lane, 1, cost);
  }

  /** Returns the item whose turn it is. */
  peek(): Item | undefined {
    return firstOf(firstOf(this.#clients)?.lanes)?.entries[0]?.item;
  }

  /** Removes and returns the item whose turn it is. */
  shift(): Item | undefined {
    const client = firstOf(this.#clients);
    return client === undefined ? undefined : this.#serve(client);
  }

  /** Like `shift`, but passes over each connection whose first item is not accepted. Such a connection keeps its place. */
  shiftIf(accepts: (item: Item) => boolean): Item | undefined {
    for (const client of this.#clients) {
      for (const lane of client.lanes) {
        const { item } = assertDefined(lane.entries[0], "a lane has items");
        if (accepts(item)) return this.#serve(client, lane);
      }
    }
    return undefined;
  }

  /** Like `peek`, among the clients whose items cost at most `costMax` together. */
  peekLight(costMax: number): Item | undefined {
    return firstOf(this.#lightClient(costMax)?.lanes)?.entries[0]?.item;
  }

  /** Removes and returns the item of `peekLight`. */
  shiftLight(costMax: number): Item | undefined {
    const client = this.#lightClient(costMax);
    return client === undefined ? undefined : this.#serve(client);
  }

  /**
   * Makes room in a full queue for an item of `caller`. Removes and returns the newest item of the connection that has most
   * waiting, in the client that has most waiting. Returns undefined if that is where the new item would be.
   */
  evictFor(
    caller: Caller,
    cost: number = 1,
    laneKey: string = caller.remoteAddress,
  ): Item | undefined {
    const ownLane = this.#lanesByKey.get(laneKey);
    const ownClient = ownLane?.client ?? this.#clientsByKey.get(clientOf(caller));
    const heaviest = costliestOf(this.#clients);
    const isOwnHeaviest = (ownClient?.cost ?? 0) + cost >= (heaviest?.cost ?? 0);
    const lane = costliestOf((isOwnHeaviest ? ownClient : heaviest)?.lanes ?? []);
    if (lane === undefined || (isOwnHeaviest && (ownLane?.cost ?? 0) + cost >= lane.cost))
      return undefined;
    const newest = assertDefined(lane.entries.pop(), "a lane has items");
    this.#count(lane, -1, -newest.cost);
    return newest.item;
  }

  /** Removes and returns all items that match. `matches` must not change the queue. */
  remove(matches: (item: Item) => boolean): Item[] {
    const removed: Item[] = [];
    for (const lane of this.#lanesByKey.values()) {
      lane.entries = lane.entries.filter(({ item, cost }) => {
        if (!matches(item)) return true;
        removed.push(item);
        this.#count(lane, -1, -cost);
        return false;
      });
    }
    return removed;
  }

  /** Returns the share of the client that has most waiting; null if no client waits. `UPKEEP` is left out. */
  heaviest(): Share | null {
    if (this.#size === 0) return null;
    const upkeep = this.#clientsByKey.get(clientOf(UPKEEP));
    const clients = [...this.#clients].filter((client) => client !== upkeep);
    const client = costliestOf(clients);
    const entry = costliestOf(client?.lanes ?? [])?.entries[0];
    if (client === undefined || entry === undefined) return null;
    const allCost = clients.reduce((sum, { cost }) => sum + cost, 0);
    return { caller: entry.caller, items: client.items, part: client.cost / allCost };
  }

  #addLane(caller: Caller, laneKey: string): Lane<Item> {
    const key = clientOf(caller);
    let client = this.#clientsByKey.get(key);
    if (client === undefined) {
      client = { key, cost: 0, servedCost: 0, lanes: new Set(), items: 0 };
      this.#clientsByKey.set(key, client);
      this.#clients.add(client);
    }
    const lane: Lane<Item> = { key: laneKey, cost: 0, servedCost: 0, client, entries: [] };
    this.#lanesByKey.set(laneKey, lane);
    client.lanes.add(lane);
    return lane;
  }

  #lightClient(costMax: number): Client<Item> | undefined {
    for (const client of this.#clients) if (client.cost <= costMax) return client;
    return undefined;
  }

  #serve(
    client: Client<Item>,
    lane: Lane<Item> = assertDefined(firstOf(client.lanes), "a client has lanes"),
  ): Item {
    const { item, cost } = assertDefined(lane.entries.shift(), "a lane has items");
    this.#charge(client.lanes, lane, cost);
    this.#charge(this.#clients, client, cost);
    this.#count(lane, -1, -cost);
    return item;
  }

  /** Moves the party behind the others if `cost` ends its turn. What it has overspent shortens its next turn. */
  #charge<P extends Party>(parties: Set<P>, party: P, cost: number): void {
    party.servedCost += cost;
    if (party.servedCost < this.#turnCost) return;
    party.servedCost -= this.#turnCost;
    if (parties.size === 1) return;
    parties.delete(party);
    parties.add(party);
  }

  /** Counts items that were added or removed, and drops the lane and its client when they have none left. */
  #count(lane: Lane<Item>, items: number, cost: number): void {
    const { client } = lane;
    this.#size += items;
    client.items += items;
    client.cost += cost;
    lane.cost += cost;
    if (lane.cost > 0) return;
    this.#lanesByKey.delete(lane.key);
    client.lanes.delete(lane);
    if (client.cost > 0) return;
    this.#clientsByKey.delete(client.key);
    this.#clients.delete(client);
    if (this.#size === 0) this.#turnCost = 0;
  }
}

function firstOf<P>(parties: ReadonlySet<P> | undefined): P | undefined {
  return parties?.values().next().value;
}

function costliestOf<P extends Party>(parties: Iterable<P>): P | undefined {
  let costliest: P | undefined;
  for (const party of parties) if (party.cost > (costliest?.cost ?? 0)) costliest = party;
  return costliest;
}
