/** The console's components for data that is loading, empty, or incomplete, or that could not be read. */
import type { ComponentChildren, VNode } from "preact";
import { sentence } from "./format.ts";
import { Icon, type IconName } from "./icon.tsx";
import type { Parent } from "./parts.tsx";
import type { Polled, ServerError } from "./server.ts";

/** A gap is a report's note on what it could not see. If there are more gaps than this, they are collapsed. */
const GAPS_SHOWN_MAX = 2;

/**
 * Renders data that the page polls from the server, followed by its gaps. Until the first data arrives, it shows a placeholder or
 * the error. If a later poll fails, the last data stays, marked as out of date.
 */
export function Loaded<Data extends object | null>(props: {
  readonly from: Polled<Data>;
  readonly children: (data: Data) => ComponentChildren;
}): VNode {
  const { data, error } = props.from;
  if (data === undefined) return error === null ? <Loading /> : <Failed error={error} />;
  return (
    <>
      {error !== null && (
        <p class="notice warning" role="alert">
          <Icon name="warning" />
          <span>This is out of date. {sentence(error.message)}</span>
        </p>
      )}
      {props.children(data)}
      {data !== null && "gaps" in data && <Gaps gaps={data.gaps as readonly string[]} />}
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

export function Empty(props: Parent & { readonly icon: IconName; readonly title: string }): VNode {
  return (
    <div class="empty">
      <Icon name={props.icon} />
      <strong>{props.title}</strong>
      <p>{props.children}</p>
    </div>
  );
}

export function Failed({ error }: { readonly error: ServerError }): VNode {
  const isDenied = error.status === 403;
  // The icon "leases" is a padlock.
  return (
    <div class={isDenied ? "" : "failed"} role="alert">
      <Empty
        icon={isDenied ? "leases" : "problem"}
        title={isDenied ? "Permission denied" : "Could not load this"}
      >
        {sentence(error.message)} {error.isTemporary ? "Retrying…" : ""}
      </Empty>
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
