/** Shows the latest changes of a prefix. The watch behind them runs while the tab is visible. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Change, ChangeLine, Failure } from "../../api.ts";
import { bytes, count, counted, moment } from "../base/format.ts";
import { type Known, NOTHING, received, type Received, useKnown } from "../base/known.ts";
import { Badge, Card, Time, type Tone } from "../base/parts.tsx";
import { linkWith } from "../base/route.ts";
import { request, toServerError, useRepeated } from "../base/server.ts";
import { ServerError } from "../base/server-error.ts";
import { Loaded, None } from "../base/states.tsx";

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
  /** Says when the page last was not watching. */
  readonly gaps: readonly string[];
}

/** While it is hidden, the card keeps watching, so that it misses nothing. */
export function Changes({
  prefix,
  isHidden,
}: {
  readonly prefix: string;
  readonly isHidden: boolean;
}): VNode | null {
  const [isPaused, setIsPaused] = useState(false);
  const seen = useChanges({ prefix }, isPaused);
  if (isHidden) return null;
  const isLive = seen.state === "current" || seen.state === "incomplete";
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
        {({ changes, total }) =>
          changes.length === 0 ? (
            <None icon="eye" title="No changes yet">
              Writes to these keys appear here. Select a key to see its value and versions.
            </None>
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
              </p>
            </>
          )
        }
      </Loaded>
    </Card>
  );
}

/** Watches a prefix or a key. The changes are current while the watch runs, and the time between two watches is a gap. */
export function useChanges(
  query: { readonly prefix: string } | { readonly key: string },
  isPaused: boolean,
): Known<SeenChanges> {
  const [state, setState] = useState<Received<SeenChanges>>(NOTHING);
  // Runs one watch until it ends. Resolves with the delay before `useRepeated` starts the next one, or with undefined for none.
  const watch = async (signal: AbortSignal): Promise<number | undefined> => {
    if (isPaused) return undefined;
    let error: ServerError | null = null;
    try {
      for await (const text of linesOf(await request("changes", query, signal))) {
        const line = JSON.parse(text) as ChangeLine;
        if ("error" in line) throw new ServerError(502, line.error);
        setState((old) => received(withLine(old, line), Infinity));
      }
    } catch (thrown) {
      if (!signal.aborted) error = toServerError(thrown);
    }
    // The list was complete until now, unless this watch has never begun.
    setState((old) => {
      const unixMs = old.oldUnixMs === Infinity ? Date.now() : old.unixMs;
      return { ...old, error, unixMs, oldUnixMs: unixMs };
    });
    return error?.pauseMs(RETRY_MS) ?? RETRY_MS;
  };
  useRepeated(watch, [JSON.stringify(query), isPaused]);
  return useKnown(state);
}

function withLine(
  { data, unixMs, oldUnixMs }: Received<SeenChanges>,
  { changes, skipped }: Exclude<ChangeLine, Failure>,
): SeenChanges {
  const hasMissed = data !== undefined && oldUnixMs !== Infinity;
  const gap = `Changes made while this page was not watching are missing, most recently from ${moment(unixMs)} to ${moment(Date.now())}.`;
  return {
    changes: [...changes.toReversed(), ...(data?.changes ?? [])].slice(0, CHANGES_MAX),
    total: (data?.total ?? 0) + changes.length + skipped,
    gaps: hasMissed ? [gap] : (data?.gaps ?? []),
  };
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
