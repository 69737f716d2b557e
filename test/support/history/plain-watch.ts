/** A watch of a prefix from now on. Its client requires no leader, and does not resume, so it has only one stream. */
import { Watch } from "../../../src/api/gen/methods.ts";
import { watchCreateRequest, type WatchResponse } from "../../../src/api/gen/watch.ts";
import type { Client, Endpoint } from "./client.ts";
import type { History } from "./history.ts";
import { summarize } from "./lists.ts";
import { prefixRange } from "./requests.ts";
import { toRow } from "./state.ts";
import { check } from "./violation.ts";

/** No key with its prefix may be deleted. */
export class PlainWatch {
  readonly name: string;
  readonly prefix: string;
  /** A watch is `rejected` if its stream ends before it was created, and `closed` by its own client. */
  state: "opening" | "rejected" | "open" | "compacted" | "ended" | "closed" = "opening";
  /** It has received every event up to this revision. */
  revision = 0;
  #createdRevision = 0;
  readonly #events: string[] = [];
  readonly #call: { cancel(): void };

  constructor(client: Client, member: Endpoint, prefix: string) {
    this.name = `the watch of ${prefix} at ${member.name} from ${client.now().toFixed(0)} ms`;
    this.prefix = prefix;
    const value = watchCreateRequest({ ...prefixRange(prefix), progressNotify: true });
    const request = { requestUnion: { kind: "createRequest" as const, value } };
    this.#call = client.stream(member, Watch.watch, request, {
      onMessage: (response) => this.#onResponse(response),
      onEnd: () => this.#end("ended"),
    });
  }

  get isOver(): boolean {
    return this.state !== "opening" && this.state !== "open";
  }

  close(): void {
    this.#end("closed");
  }

  /** The history must have reached `revision`. */
  verify(history: History): void {
    const expected: string[] = [];
    for (let revision = this.#createdRevision + 1; revision <= this.revision; revision++)
      for (const { key, row } of history.changesAt(revision))
        if (row !== null && key.startsWith(this.prefix)) expected.push(summarize([row]));
    const [received, written] = [this.#events.join(" "), expected.join(" ")];
    check(received === written, "a watcher gets every revision once and in order", () => {
      return `${this.name} received ${received} instead of ${written}`;
    });
  }

  #onResponse({ header, created, canceled, compactRevision, events }: WatchResponse): void {
    if (canceled) return this.#end(compactRevision > 0 ? "compacted" : "ended");
    const told = header?.revision ?? 0;
    if (created) {
      check(this.state === "opening", "a watch is created once", () => this.name);
      this.state = "open";
      this.#createdRevision = told;
    }
    const rows = events.flatMap(({ kv }) => (kv === null ? [] : [toRow(kv)]));
    check(
      rows.every(({ mod }) => mod > this.revision),
      "a watcher gets every revision once and in order",
      () => {
        return `${this.name} received ${summarize(rows)} after ${this.revision}`;
      },
    );
    if (rows.length > 0) this.#events.push(summarize(rows));
    this.revision = Math.max(this.revision, rows.at(-1)?.mod ?? told);
  }

  #end(state: "compacted" | "ended" | "closed"): void {
    if (this.isOver) return;
    this.state = this.state === "opening" && state === "ended" ? "rejected" : state;
    this.#call.cancel();
  }
}
