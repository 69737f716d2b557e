/** Watchers that compare their events with the writes that were acknowledged. */
import { setTimeout as sleep } from "node:timers/promises";
import { Watch } from "../../../src/api/gen/methods.ts";
import {
  watchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from "../../../src/api/gen/watch.ts";
import type { Client } from "./client.ts";
import { type JobOf, prefix, repeat, type Stage, WATCHED } from "./jobs.ts";
import { LEFT } from "./line.ts";

const NO_PUT = 0;

class Watcher {
  isEnded = false;
  readonly #client: Client;
  readonly #onlyDeletes: boolean;
  /** The first revision that the watcher must get. 0 until it is known. */
  #fromRevision: number;
  #lastRevision = 0;
  /** The keys of `#lastRevision`. */
  readonly #keys = new Set<string>();
  /** The number of events of each revision. */
  readonly #counts = new Map<number, number>();

  constructor(client: Client, startRevision: number, onlyDeletes: boolean) {
    this.#client = client;
    this.#fromRevision = startRevision;
    this.#onlyDeletes = onlyDeletes;
  }

  onResponse(response: WatchResponse): void {
    const { ledger, plan } = this.#client;
    if (response.created) this.#fromRevision ||= (response.header?.revision ?? 0) + 1;
    for (const { kv } of response.events) {
      const revision = kv?.modRevision ?? 0;
      const key = Buffer.from(kv?.key ?? []).toString();
      if (revision > this.#lastRevision) this.#keys.clear();
      if (revision < Math.max(this.#lastRevision, this.#fromRevision) || this.#keys.has(key))
        ledger.report("events", plan, `${key} of revision ${revision} after ${this.#lastRevision}`);
      this.#keys.add(key);
      this.#lastRevision = revision;
      this.#counts.set(revision, (this.#counts.get(revision) ?? 0) + 1);
      ledger.events++;
    }
    if (response.canceled) this.#onCanceled(response);
  }

  #onCanceled({ compactRevision, cancelReason }: WatchResponse): void {
    const { ledger, plan } = this.#client;
    this.isEnded = true;
    const position = Math.max(this.#lastRevision, this.#fromRevision);
    if (compactRevision === 0) {
      const ending = { code: LEFT.code, text: `the watcher is canceled: ${cancelReason}` };
      ledger.onFailure(plan, "Watch", performance.now(), ending);
    } else if (compactRevision > ledger.compactedRevision || compactRevision < position) {
      const facts = `at ${position} was told ${compactRevision}, with a compaction at ${ledger.compactedRevision}`;
      ledger.report("compacted", plan, `a watcher ${facts}: ${cancelReason}`);
    }
  }

  /** The acknowledged revisions up to `revision` of which the watcher does not have exactly the events. */
  missing(revision: number): number[] {
    return [...this.#client.ledger.changes]
      .filter(([at]) => at >= this.#fromRevision && at <= revision)
      .filter(([, { isDelete }]) => isDelete || !this.#onlyDeletes)
      .filter(([at, { events }]) => this.#counts.get(at) !== events)
      .map(([at]) => at);
  }

  isDone(revision: number): boolean {
    if (this.isEnded) return true;
    return this.#fromRevision > 0 && this.missing(revision).every((at) => at < this.#lastRevision);
  }

  /** Reports the revisions that the watcher has passed without their events. */
  check(): void {
    const [first] = this.missing(this.#lastRevision - 1);
    if (first === undefined) return;
    const { ledger, plan } = this.#client;
    const counts = `${this.#counts.get(first) ?? 0} of ${ledger.changes.get(first)?.events}`;
    ledger.report("events", plan, `${counts} events of revision ${first}`);
  }
}

/**
 * Watches until the writes have ended and all their events have come. A stream that ends during the load is replaced. A client
 * that cancels also keeps opening streams that it gives up.
 */
export async function watch(client: Client, stage: Stage, job: JobOf<"watch">): Promise<void> {
  const keepWatching = (isBrief: boolean): Promise<void> =>
    repeat(client, stage, 1, async () => {
      await watchOnce(client, stage, job, isBrief);
      await sleep(50);
    });
  const cancels = client.plan.conduct.kind === "cancels";
  await Promise.all([keepWatching(false), cancels ? keepWatching(true) : null]);
}

async function watchOnce(
  client: Client,
  stage: Stage,
  job: JobOf<"watch">,
  isBrief: boolean,
): Promise<void> {
  const { prevKv, fragment, onlyDeletes, fromStart } = job.options;
  const startRevision = fromStart ? stage.firstRevision : 0;
  const watchers = Array.from(
    { length: job.watchers },
    () => new Watcher(client, startRevision, onlyDeletes),
  );
  const stream = client.open(Watch.watch, (response) =>
    watchers[Number(response.watchId) - 1]?.onResponse(response),
  );
  for (const at of watchers.keys()) {
    const fields = { ...prefix(WATCHED), startRevision, prevKv, fragment };
    const filters = onlyDeletes ? [NO_PUT] : [];
    const value = watchCreateRequest({ ...fields, filters, watchId: BigInt(at + 1) });
    stream.send({ requestUnion: { kind: "createRequest", value } } satisfies WatchRequest, false);
  }
  if (isBrief) client.cancelSoon(stream);
  let isOpen = true;
  await Promise.race([stage.written, stream.ended.then(() => (isOpen = false))]);
  const { revision } = client.ledger;
  const isBehind = (): boolean => isOpen && !watchers.every((each) => each.isDone(revision));
  const catchUp = async (): Promise<void> => {
    while (isBehind()) await sleep(50);
  };
  const lacking = (): number => Math.max(...watchers.map((each) => each.missing(revision).length));
  await client.wait(
    catchUp(),
    () => `a watcher lacks ${lacking()} revisions: ${stream.describe()}`,
  );
  for (const watcher of watchers) watcher.check();
}
