/**
 * Streams the live changes of a prefix to the console's page. If the prefix is busy or the page is slow, changes are dropped
 * instead of queued in memory.
 */
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import type { Watch, WatchEvent } from "../../src/client/client.ts";
import { shownKey } from "../../src/reports/report.ts";
import type { Change, ChangeLine } from "./api.ts";

const LINE_INTERVAL_MS = 250;
const CHANGES_PER_LINE = 100;
/** A line takes the newest changes until their keys exceed this size. The change that exceeds it is still included. */
const KEY_BYTES_PER_LINE = 64 * 1024;

/** A change whose key is still bytes. The key is converted to text only if the change is sent. */
type RawChange = Omit<Change, "key"> & { readonly key: Uint8Array };

/**
 * Sends the watch's changes as lines of JSON until the watch is closed. The caller must make `signal` close the watch. Rejects if
 * the watch fails.
 */
export async function sendChanges(
  watch: Watch,
  response: ServerResponse,
  signal: AbortSignal,
): Promise<void> {
  let changes: RawChange[] = [];
  let receivedCount = 0;
  const receiving = watch.run(({ events }) => {
    receivedCount += events.length;
    changes = newestOf([...changes, ...events.slice(-CHANGES_PER_LINE).map(rawChangeOf)]);
  });
  const send = async (): Promise<void> => {
    for (let isFirst = true; ; isFirst = false) {
      if (isFirst || changes.length > 0) {
        const line: ChangeLine = {
          changes: changes.map((change) => ({ ...change, key: shownKey(change.key) })),
          skipped: receivedCount - changes.length,
        };
        changes = [];
        receivedCount = 0;
        if (!response.write(`${JSON.stringify(line)}\n`)) await once(response, "drain", { signal });
      }
      await sleep(LINE_INTERVAL_MS, null, { signal });
    }
  };
  await Promise.race([receiving, send()]);
}

/** Returns the newest changes that fit into one line, by their number and by the size of their keys. */
function newestOf(changes: readonly RawChange[]): RawChange[] {
  // Adds up the sizes of the keys, from the newest change backward. `exceedsAt` is -1 if they all fit.
  let bytes = 0;
  const exceedsAt = changes.findLastIndex(({ key }) => (bytes += key.length) > KEY_BYTES_PER_LINE);
  const oldestKeptAt = Math.max(0, exceedsAt, changes.length - CHANGES_PER_LINE);
  return changes.slice(oldestKeptAt);
}

function rawChangeOf({ kind, isCreate, row }: WatchEvent): RawChange {
  return {
    key: Buffer.from(row.key),
    kind: kind === "delete" ? "deleted" : isCreate ? "created" : "changed",
    revision: row.modRevision,
    bytes: row.value.length,
    unixMs: Date.now(),
  };
}
