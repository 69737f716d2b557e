/** The live changes of a prefix, for a page. A busy prefix or a slow page loses changes, and costs no memory. */
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import type { Watch, WatchEvent } from "../../src/client/client.ts";
import { shownKey } from "../../src/reports/report.ts";
import type { Change, ChangeLine } from "./api.ts";

const LINE_MS = 250;
const CHANGES_PER_LINE = 100;

/** Resolves when the watch is closed, which `signal` must cause. Rejects if it fails. */
export async function sendChanges(
  watch: Watch,
  response: ServerResponse,
  signal: AbortSignal,
): Promise<void> {
  let changes: Change[] = [];
  let skipped = 0;
  const receiving = watch.run(({ events }) => {
    const all = changes.length + events.length;
    const newest = events.slice(-CHANGES_PER_LINE).map(changeOf);
    changes = [...changes, ...newest].slice(-CHANGES_PER_LINE);
    skipped += all - changes.length;
  });
  const send = async (): Promise<void> => {
    for (let isFirst = true; ; isFirst = false) {
      if (isFirst || changes.length > 0) {
        const line: ChangeLine = { changes, skipped };
        [changes, skipped] = [[], 0];
        if (!response.write(`${JSON.stringify(line)}\n`)) await once(response, "drain", { signal });
      }
      await sleep(LINE_MS, null, { signal });
    }
  };
  await Promise.race([receiving, send()]);
}

function changeOf({ kind, isCreate, row }: WatchEvent): Change {
  return {
    key: shownKey(row.key),
    kind: kind === "delete" ? "deleted" : isCreate ? "created" : "changed",
    revision: row.modRevision,
    bytes: row.value.length,
    unixMs: Date.now(),
  };
}
