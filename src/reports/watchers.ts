/**
 * Reports which keys clients watch, and how far behind their watchers are, for `quorate ctl watchers`, the console, and the
 * doctor. Each member knows only its own watchers, so all are asked. The report's `gaps` say what could not be seen, and why.
 */
import { clientInfo, type WatcherInfo } from "../api/gen/holders.ts";
import { Holders } from "../api/gen/methods.ts";
import { prefixEnd, toKey } from "../base/bytes.ts";
import type { Client } from "../client/client.ts";
import type { ShownWatcher, Watchers } from "./holders-report.ts";
import { LISTED_DEFAULT, showClient } from "./leases.ts";
import { askEach, surveyMembers } from "./members.ts";
import { shownKey } from "./report.ts";

/** As the start of a range, this is the lowest key. As the end, it means no upper bound. */
const ZERO_BYTE_KEY = "\0";

export async function readWatchers(
  client: Client,
  { limit = LISTED_DEFAULT }: { readonly limit?: number | undefined } = {},
): Promise<Watchers> {
  const survey = await surveyMembers(client);
  const { answers, gaps } = await askEach(
    client,
    survey,
    Holders.listWatchers,
    { limit },
    "watchers",
  );
  const watchers = answers.flatMap(({ member, response }) =>
    response.watchers.map((watcher): ShownWatcher => ({
      member: member.label,
      // A watch ID has 64 bits. One that a number cannot hold exactly is shown as a string.
      watchId: Number.isSafeInteger(Number(watcher.watchId))
        ? Number(watcher.watchId)
        : String(watcher.watchId),
      ...showRange(watcher),
      client: showClient(watcher.client ?? clientInfo({}), survey),
      lagRevisions: watcher.lagRevisions,
      queuedBytes: watcher.queuedBytes,
    })),
  );
  watchers.sort((a, b) => b.lagRevisions - a.lagRevisions || b.queuedBytes - a.queuedBytes);
  const total = answers.reduce((sum, { response }) => sum + response.total, 0);
  return { watchers: watchers.slice(0, limit), total, gaps };
}

function showRange(watcher: WatcherInfo): Pick<ShownWatcher, "key" | "kind" | "end" | "rangeText"> {
  const key = shownKey(watcher.key);
  const [from, to] = [toKey(watcher.key), toKey(watcher.rangeEnd)];
  if (to === "") return { key, kind: "key", end: null, rangeText: key.text };
  if (to === prefixEnd(from)) return { key, kind: "prefix", end: null, rangeText: `${key.text}*` };
  if (to === ZERO_BYTE_KEY)
    return {
      key,
      kind: "fromKey",
      end: null,
      rangeText: from === ZERO_BYTE_KEY ? "*" : `[${key.text}, ...)`,
    };
  const end = shownKey(watcher.rangeEnd);
  return { key, kind: "range", end, rangeText: `[${key.text}, ${end.text})` };
}
