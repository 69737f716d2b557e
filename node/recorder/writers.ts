/**
 * Counts the writes of this member's clients, by client and prefix, so that `quorate ctl usage` and the console can show who
 * writes most. A client, or `Caller`, is one user's program on one host, however many connections it has.
 *
 * Each write is counted in two steps. Before the request is proposed, `intentOf` notes what it would write.
 * Once the outcome is known, `onApplied` or `onNoSpace` counts that intent.
 *
 * To bound the memory, only the clients that write most are kept, and for each of them only the prefixes that it writes most. The
 * counts of the others move to a remainder, so that the totals stay correct.
 */
import type { RequestOp } from "../../src/api/gen/kv.ts";
import type { WriterCount, WritersRequest } from "../../src/api/gen/usage.ts";
import { fromKey, type Key, toKey } from "../../src/base/bytes.ts";
import { withoutPort } from "../../src/base/urls.ts";
import type { ServerCall } from "../../src/grpc/service.ts";
import { weightOf, WriteLoad } from "../../src/reports/writers-load.ts";
import type { Write } from "../../src/state-machine/command.ts";
import type { OpReply } from "../../src/state-machine/reply.ts";
import { Heaviest } from "./heaviest.ts";
import { type Place, Places } from "./key-place.ts";

/** The counts are those of the current period and the one before. */
const PERIOD_MS = 30_000;
const CLIENTS_KEPT = 32;
const PREFIXES_KEPT = 16;
/** The most addresses whose caller is cached. */
const CALLERS_MAX = 2_048;
const PROGRAM_LENGTH_MAX = 64;

/** The identity of a client. `program` is the first word of its user agent. */
interface Caller {
  /** Tells clients apart. */
  readonly id: string;
  readonly host: string;
  readonly user: string;
  readonly program: string;
}

/** Stands for all clients that are not among those with the most writes. */
const OTHERS: Caller = { id: "", host: "", user: "", program: "" };

/**
 * What an operation writes if it is executed. The request's bytes are only borrowed, so the intent is extracted before the
 * request is proposed.
 *
 * The intent of a transaction has a linked list for each branch, without the reads. For example, the branch
 * `put a, get b, delete c` becomes the intent of `put a` with `at` 0, whose `next` is the intent of `delete c` with `at` 2.
 */
export class Intent {
  readonly caller: Caller;
  /** The prefixes under which the key's writes are counted. Null for a transaction. */
  readonly place: Place | null;
  /** 0 for a deletion and for a transaction. */
  readonly bytes: number;
  /** For a transaction, the first intent of each branch; null if the branch writes nothing. */
  success: Intent | null = null;
  failure: Intent | null = null;
  /** The position of the operation in its branch, and so of its reply among the transaction's replies. */
  at = 0;
  next: Intent | null = null;

  constructor(caller: Caller, place: Place | null, bytes: number) {
    this.caller = caller;
    this.place = place;
    this.bytes = bytes;
  }
}

/** The writes of one client, by prefix. When `Heaviest` drops a prefix, its writes are added to `otherPrefixes`. */
class ClientWrites {
  caller = OTHERS;
  readonly otherPrefixes = new WriteLoad();
  readonly prefixes = new Heaviest(
    PREFIXES_KEPT,
    () => new WriteLoad(),
    // The remainder mixes prefixes, so it has no busiest subfolder (`inner` and `lead`; see `#count`).
    ({ writes, bytes, rejected, rejectedBytes }) =>
      this.otherPrefixes.add({ writes, bytes, rejected, rejectedBytes, inner: "", lead: 0 }),
  );

  /** Adds the writes of another client to these. */
  absorb({ otherPrefixes, prefixes }: ClientWrites): void {
    this.otherPrefixes.add(otherPrefixes);
    for (const [prefix, load] of prefixes) this.prefixes.add(prefix, load.weight).add(load);
  }
}

/** The writes of one period, by client. When `Heaviest` drops a client, its writes are added to `otherClients`. */
class Period {
  readonly beganMs: number;
  readonly otherClients = new ClientWrites();
  readonly clients = new Heaviest(
    CLIENTS_KEPT,
    () => new ClientWrites(),
    (dropped) => this.otherClients.absorb(dropped),
  );

  constructor(beganMs: number) {
    this.beganMs = beganMs;
  }

  /** Adds the writes of another period to these. */
  absorb({ otherClients, clients }: Period): void {
    this.otherClients.absorb(otherClients);
    for (const [id, writes] of clients) {
      const loads = [writes.otherPrefixes, ...Array.from(writes.prefixes, ([, load]) => load)];
      const weight = loads.reduce((sum, load) => sum + load.weight, 0);
      const client = this.clients.add(id, weight);
      client.caller = writes.caller;
      client.absorb(writes);
    }
  }
}

export class Writers {
  readonly #sizeOf: (key: Key) => number | null;
  readonly #places = new Places();
  /** Caches the last caller at each address. A proxy has many callers at one address. */
  readonly #callers = new Map<string, Caller>();
  #current: Period;
  #previous: Period;
  /** All periods before `#previous`. They tell who has filled the store, long after that client has stopped. */
  readonly #earlier: Period;

  /** `sizeOf` tells the size of a key's current version, if that is known. */
  constructor(nowMs: number, sizeOf: (key: Key) => number | null) {
    this.#sizeOf = sizeOf;
    this.#current = new Period(nowMs);
    this.#previous = new Period(nowMs);
    this.#earlier = new Period(nowMs);
  }

  /** The time since which `counts` has counted. */
  get sinceMs(): number {
    return this.#previous.beganMs;
  }

  get startedMs(): number {
    return this.#earlier.beganMs;
  }

  /** Called once a second. */
  tick(nowMs: number): void {
    if (nowMs - this.#current.beganMs < PERIOD_MS) return;
    this.#earlier.absorb(this.#previous);
    this.#previous = this.#current;
    this.#current = new Period(nowMs);
    // Otherwise the addresses of closed connections would stay.
    this.#callers.clear();
  }

  /** Returns the intent of a write. Pass it to `onApplied` or `onNoSpace` later. */
  intentOf(
    call: Pick<ServerCall, "header" | "remoteAddress">,
    user: string,
    write: Write,
  ): Intent | null {
    const programInHeader = programOf(call.header("user-agent") ?? "");
    let caller = this.#callers.get(call.remoteAddress);
    if (caller?.user !== user || caller.program !== programInHeader) {
      const host = withoutPort(call.remoteAddress);
      // Copy the name, because a slice of a string would keep the whole header in memory.
      const program = Buffer.from(programInHeader).toString();
      caller = { id: `${host} ${program} ${user}`, host, user, program };
      if (this.#callers.size >= CALLERS_MAX) this.#callers.clear();
      this.#callers.set(call.remoteAddress, caller);
    }
    return this.#intentOfOp(caller, write);
  }

  onApplied(intent: Intent, reply: OpReply): void {
    if (reply.kind === "put") this.#count(intent, 1);
    else if (reply.kind === "deleteRange") this.#count(intent, reply.deleted);
    else if (reply.kind === "txn") {
      for (let op = reply.succeeded ? intent.success : intent.failure; op !== null; op = op.next)
        this.onApplied(op, reply.responses[op.at] as OpReply);
    }
  }

  /**
   * Counts the puts of a write that was rejected for lack of space, so that a flood stays visible after it has used up its space.
   */
  onNoSpace(intent: Intent): void {
    const isPut = intent.bytes > 0;
    // A rejected put counts as one write, and also as one rejected write.
    if (isPut) this.#count(intent, 1, 1);
    // No branch was chosen, so count the first one that may write.
    for (let op = intent.success ?? intent.failure; op !== null; op = op.next) this.onNoSpace(op);
  }

  /** Returns the counts since `sinceMs`, or since `startedMs`. The same client and prefix may appear several times. */
  counts({ sinceStart }: WritersRequest = { sinceStart: false }): WriterCount[] {
    const periods = [...(sinceStart ? [this.#earlier] : []), this.#previous, this.#current];
    return periods.flatMap(({ clients, otherClients }) =>
      [...clients, ["", otherClients] as const].flatMap(([, client]) => countsOfClient(client)),
    );
  }

  /** Returns null for an operation that does not write, such as a range in a transaction. */
  #intentOfOp(caller: Caller, op: Write | RequestOp["request"]): Intent | null {
    switch (op?.kind) {
      case "put":
      case "requestPut": {
        const { key, value, ignoreValue } = op.value;
        // With `ignoreValue`, the store writes a copy of the old value.
        const copiedBytes = ignoreValue ? this.#sizeOf(toKey(key)) : null;
        return new Intent(caller, this.#places.of(key), copiedBytes ?? key.length + value.length);
      }
      case "deleteRange":
      case "requestDeleteRange":
        return new Intent(caller, this.#places.of(op.value.key), 0);
      case "txn":
      case "requestTxn": {
        const intent = new Intent(caller, null, 0);
        intent.success = this.#branchOf(caller, op.value.success);
        intent.failure = this.#branchOf(caller, op.value.failure);
        return intent;
      }
      default:
        return null;
    }
  }

  /** Builds the linked list of a branch from back to front, and returns its first intent. */
  #branchOf(caller: Caller, ops: readonly RequestOp[]): Intent | null {
    let first: Intent | null = null;
    for (let at = ops.length - 1; at >= 0; at--) {
      const intent = this.#intentOfOp(caller, (ops[at] as RequestOp).request);
      if (intent === null) continue;
      intent.at = at;
      intent.next = first;
      first = intent;
    }
    return first;
  }

  #count({ caller, place, bytes }: Intent, writes: number, rejected: number = 0): void {
    if (place === null || writes === 0) return;
    const weight = weightOf(writes, bytes);
    // `Heaviest.add` raises the rank of a client or a prefix by `weight`, and returns its counts.
    const client = this.#current.clients.add(caller.id, weight);
    client.caller = caller;
    const load = client.prefixes.add(place.prefix, weight);
    // `WriteLoad` also finds the prefix's busiest subfolder, such as `/registry/pods/prod/` in `/registry/pods/`, by a running
    // majority vote. This write votes for its own subfolder (`inner`) with its weight (`lead`).
    const rejectedBytes = rejected * bytes;
    load.add({ writes, bytes, rejected, rejectedBytes, inner: place.innerPrefix, lead: weight });
  }
}

/** Returns one count for each prefix that the client has written. The remainder is listed with an empty prefix. */
function countsOfClient({ caller, prefixes, otherPrefixes }: ClientWrites): WriterCount[] {
  return [...prefixes, ["", otherPrefixes] as const]
    .filter(([, { writes }]) => writes > 0)
    .map(([prefix, { writes, bytes, rejected, rejectedBytes, inner, lead }]) => ({
      host: caller.host,
      user: caller.user,
      program: caller.program,
      isOthers: caller === OTHERS,
      prefix: fromKey(prefix as Key),
      writes,
      bytes,
      rejected,
      rejectedBytes,
      inner: fromKey(inner as Key),
      lead,
    }));
}

function programOf(userAgent: string): string {
  const space = userAgent.indexOf(" ");
  return userAgent.slice(0, Math.min(space < 0 ? Infinity : space, PROGRAM_LENGTH_MAX));
}
