/** Shows the latest changes of a prefix. The watch behind them runs while the tab is visible. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Change, ChangeLine } from "../../api.ts";
import { bytes, count, counted } from "../base/format.ts";
import { Badge, Card, Time, type Tone } from "../base/parts.tsx";
import { linkWith } from "../base/route.ts";
import { type Polled, request, ServerError, toServerError, useRepeated } from "../base/server.ts";
import { Empty, Loaded } from "../base/states.tsx";

const CHANGES_MAX = 100;
const RETRY_MS = 3_000;

export const CHANGE_TONES: Readonly<Record<Change["kind"], Tone>> = {
  created: "ok",
  changed: "accent",
  deleted: "problem",
};

interface SeenChanges {
  /** Newest first. */
  readonly changes: readonly Change[];
  /** The number of all changes seen, including those that are no longer listed. */
  readonly total: number;
  /** How often a watch has begun. Changes between two watches are missed. */
  readonly watchCount: number;
}

export function Changes({ prefix }: { readonly prefix: string }): VNode {
  const [isPaused, setIsPaused] = useState(false);
  const seen = useChanges(prefix, isPaused);
  const isLive = !isPaused && seen.data !== undefined && seen.error === null;
  return (
    <Card
      title="Live changes"
      note={isLive && <Badge tone="ok">watching</Badge>}
      tools={
        <button class="button" onClick={() => setIsPaused(!isPaused)}>
          {isPaused ? "Resume" : "Pause"}
        </button>
      }
    >
      <Loaded from={seen}>
        {({ changes, total, watchCount }) =>
          changes.length === 0 ? (
            <Empty icon="eye" title="No changes yet">
              Writes to these keys appear here. Select a key to see its value and versions.
            </Empty>
          ) : (
            <>
              <ol class="changes" tabIndex={0} aria-label="Changes, newest first">
                {changes.map(({ key, kind, revision, unixMs, bytes: size }) => (
                  <li key={`${revision} ${key.text}`} title={`Revision ${count(revision)}`}>
                    <Time unixMs={unixMs} />
                    <Badge tone={CHANGE_TONES[kind]}>{kind}</Badge>
                    <a class="key" href={linkWith({ key: key.text })}>
                      {key.text}
                    </a>
                    <span class="muted">{kind !== "deleted" && bytes(size)}</span>
                  </li>
                ))}
              </ol>
              <p class="more">
                {total > changes.length && `The latest ${changes.length} of `}
                {counted(total, "change")}.
                {watchCount > 1 && " Changes made while this page was not watching are missing."}
              </p>
            </>
          )
        }
      </Loaded>
    </Card>
  );
}

function useChanges(prefix: string, isPaused: boolean): Polled<SeenChanges> {
  const [state, setState] = useState<Polled<SeenChanges>>({ data: undefined, error: null });
  // Runs one watch until it ends. Resolves with the delay before `useRepeated` starts the next one, or with undefined for none.
  const watch = async (signal: AbortSignal): Promise<number | undefined> => {
    if (isPaused) return undefined;
    try {
      let isFirstLine = true;
      for await (const text of linesOf(await request("changes", { prefix }, signal))) {
        const line = JSON.parse(text) as ChangeLine;
        if ("error" in line) throw new ServerError(502, line.error);
        const begunWatches = isFirstLine ? 1 : 0;
        isFirstLine = false;
        setState(({ data = { changes: [], total: 0, watchCount: 0 } }) => ({
          data: {
            changes: [...line.changes.toReversed(), ...data.changes].slice(0, CHANGES_MAX),
            // `skipped` counts the changes that the server has left out of this line.
            total: data.total + line.changes.length + line.skipped,
            watchCount: data.watchCount + begunWatches,
          },
          error: null,
        }));
      }
    } catch (thrown) {
      if (!signal.aborted) setState(({ data }) => ({ data, error: toServerError(thrown) }));
    }
    return RETRY_MS;
  };
  useRepeated(watch, [prefix, isPaused]);
  return state;
}

async function* linesOf({ body }: Response): AsyncGenerator<string> {
  if (body === null) return;
  // Safari cannot iterate over a stream.
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let partialLine = "";
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    const lines = (partialLine + read.value).split("\n");
    partialLine = lines.pop() ?? "";
    yield* lines;
  }
}
