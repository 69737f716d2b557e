/** A client that watches all keys from the first revision on. When its stream ends, it continues at any member. */
import { Watch } from "../../../src/api/gen/methods.ts";
import { type Event, EventType } from "../../../src/api/gen/mvcc.ts";
import { watchCreateRequest, type WatchResponse } from "../../../src/api/gen/watch.ts";
import { check } from "./violation.ts";
import type { Client, Endpoint } from "./client.ts";
import type { History } from "./history.ts";
import { bytes } from "./requests.ts";
import { type Change, toRow } from "./state.ts";

const ALL_KEYS = { key: bytes("\0"), rangeEnd: bytes("\0") };
const RETRY_MS = 50;

export class Watcher {
  readonly #name: string;
  readonly #client: Client;
  readonly #history: History;
  readonly #choose: () => Endpoint;
  readonly #onChange: (change: Change, revision: number) => void;
  /** The next revision to receive. */
  next = 2;
  streams = 0;
  /** The name of the member that serves its stream. */
  member = "";
  #call: { cancel(): void } | null = null;
  #isClosed = false;
  /** Events of a revision whose response is not complete. */
  #parts: Event[] = [];

  constructor(
    name: string,
    client: Client,
    history: History,
    choose: () => Endpoint,
    onChange: (change: Change, revision: number) => void = () => {},
  ) {
    this.#name = name;
    this.#client = client;
    this.#history = history;
    this.#choose = choose;
    this.#onChange = onChange;
  }

  /** Opens a new stream, after canceling the current one. */
  open(): void {
    if (this.#isClosed) return;
    this.#call?.cancel();
    this.#parts = [];
    this.streams++;
    const member = this.#choose();
    this.member = member.name;
    const create = watchCreateRequest({
      ...ALL_KEYS,
      startRevision: this.next,
      progressNotify: true,
      fragment: true,
    });
    const request = { requestUnion: { kind: "createRequest" as const, value: create } };
    const call = this.#client.stream(member, Watch.watch, request, {
      onMessage: (response) => {
        if (call === this.#call) this.#onResponse(response, member);
      },
      onEnd: () => {
        if (call !== this.#call) return;
        this.#call = null;
        void this.#client.sleep(RETRY_MS).then(() => {
          if (this.#call === null) this.open();
        });
      },
    });
    this.#call = call;
  }

  close(): void {
    this.#isClosed = true;
    this.#call?.cancel();
    this.#call = null;
  }

  #onResponse(response: WatchResponse, member: Endpoint): void {
    const name = `${this.#name} at ${member.name}`;
    if (response.canceled) {
      // Its member has no leader, or has stopped.
      check(response.compactRevision === 0, "a watch is not compacted away", () => name);
      this.open();
      return;
    }
    this.#parts.push(...response.events);
    if (response.fragment) return;
    const events = this.#parts;
    this.#parts = [];
    const byRevision = Map.groupBy(events, ({ kv }) => kv?.modRevision ?? 0);
    for (const [revision, group] of byRevision) {
      check(revision === this.next, "a watcher gets every revision once and in order", () => {
        return `${name} received ${revision} instead of ${this.next}`;
      });
      this.next = revision + 1;
      const changes = group.map(toChange);
      this.#history.observe(revision, changes, name);
      for (const change of changes) this.#onChange(change, revision);
    }
    const told = response.header?.revision ?? 0;
    // A response without events reports the progress: everything up to its revision was sent.
    if (events.length > 0 || response.created) return;
    check(told < this.next, "progress never overtakes events", () => {
      return `${name} was told ${told}, and waits for ${this.next}`;
    });
  }
}

function toChange({ type, kv }: Event): Change {
  check(kv !== null, "an event has a key", () => "none");
  const row = toRow(kv);
  return { key: row.key, row: type === EventType.delete ? null : row };
}
