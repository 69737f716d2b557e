/** The components that show how much the page knows (known.ts). */
import type { ComponentChildren, VNode } from "preact";
import { useContext } from "preact/hooks";
import { counted, sentence } from "./format.ts";
import { Icon, type IconName } from "./icon.tsx";
import { gapsOf, KNOWN, type Known } from "./known.ts";
import { type Parent, Time } from "./parts.tsx";
import type { ServerError } from "./server-error.ts";

/** A gap is a report's note on what it could not see. If there are more gaps than this, they are collapsed. */
const GAPS_SHOWN_MAX = 2;

interface DataProps<Data> {
  readonly from: Known<Data>;
  readonly children: (data: Data) => ComponentChildren;
}

/** Renders data with all that is to say about it: why there is none, that it is out of date, and its gaps. */
export function Loaded<Data>(props: DataProps<Data>): VNode {
  const { state, data, error, unixMs } = props.from;
  if (data === undefined) return error === null ? <Loading /> : <Failed error={error} />;
  return (
    <>
      {state === "old" && (
        <p class="notice warning" role="alert">
          <Icon name="warning" />
          <span>
            This is out of date. It was last known at <Time unixMs={unixMs} />.{" "}
            {error !== null && sentence(error.message)}
          </span>
        </p>
      )}
      <Given {...props} />
      <Gaps gaps={gapsOf(data)} />
    </>
  );
}

/** Renders further parts of data that a `Loaded` explains elsewhere. Each `Card` and `Stat` inside marks itself if it is old. */
export function Given<Data>({ from, children }: DataProps<Data>): VNode | null {
  if (from.data === undefined) return null;
  return <KNOWN.Provider value={from}>{children(from.data)}</KNOWN.Provider>;
}

/** Says that a list is empty, but only if that is known. */
export function None(props: Parent & { readonly icon: IconName; readonly title: string }): VNode {
  const state = useContext(KNOWN)?.state;
  if (state === "current") return <Placard {...props} />;
  return (
    <Placard icon="unknown" title="Not known">
      {state === "incomplete"
        ? "The part that could be seen has nothing to show."
        : "The last answer had nothing to show."}
    </Placard>
  );
}

/** The length of a list. */
export function Total({
  count,
  noun,
}: {
  readonly count: number;
  readonly noun: string;
}): VNode | null {
  const state = useContext(KNOWN)?.state;
  if (state === "current") return <>{counted(count, noun)}</>;
  if (count === 0) return null;
  return (
    <>
      {state === "incomplete"
        ? `at least ${counted(count, noun)}`
        : `${counted(count, noun)} earlier`}
    </>
  );
}

export function Loading(): VNode {
  return (
    <div class="loading" role="status" aria-label="Loading">
      <span />
      <span />
      <span />
    </div>
  );
}

/** A message in place of content. To say that there is nothing, use `None`. */
export function Placard(
  props: Parent & { readonly icon: IconName; readonly title: string },
): VNode {
  return (
    <div class="empty">
      <Icon name={props.icon} />
      <strong>{props.title}</strong>
      <p>{props.children}</p>
    </div>
  );
}

function Failed({ error }: { readonly error: ServerError }): VNode {
  const isDenied = error.status === 403;
  // The icon "leases" is a padlock.
  return (
    <div class={isDenied ? "" : "failed"} role="alert">
      <Placard
        icon={isDenied ? "leases" : "problem"}
        title={isDenied ? "Permission denied" : "Could not load this"}
      >
        {sentence(error.message)} {error.isTemporary ? "Retrying…" : ""}
      </Placard>
    </div>
  );
}

export function Gaps({ gaps }: { readonly gaps: readonly string[] }): VNode | null {
  if (gaps.length === 0) return null;
  const lines = gaps.map((gap) => <p key={gap}>{gap}</p>);
  return (
    <div class="notice gaps" role="note" aria-label="Missing information">
      <Icon name="info" />
      {gaps.length <= GAPS_SHOWN_MAX ? (
        <div>{lines}</div>
      ) : (
        <details>
          <summary>Some information is missing ({gaps.length} notes)</summary>
          {lines}
        </details>
      )}
    </div>
  );
}
