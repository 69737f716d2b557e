/** Components that all pages of the console use. */
import type { ComponentChildren, VNode } from "preact";
import { useContext } from "preact/hooks";
import { moment } from "./format.ts";
import { KNOWN } from "./known.ts";
import { linkWith } from "./route.ts";
import "./parts.css";

export type Tone = "ok" | "info" | "warning" | "problem" | "accent";

/** The props of a component that has children. */
export interface Parent {
  readonly children?: ComponentChildren;
}

interface Titled extends Parent {
  readonly title: string;
  readonly note?: ComponentChildren;
}

export function PageHead({ title, note, children }: Titled): VNode {
  return (
    <header class="page-head">
      <div>
        <h1>{title}</h1>
        <p class="muted">{note}</p>
      </div>
      {children}
    </header>
  );
}

/** Returns a mark if the surrounding data is old, and null otherwise. */
export function useOldMark(): VNode | null {
  const known = useContext(KNOWN);
  if (known?.state !== "old") return null;
  return (
    <span class="warning">
      Out of date, from <Time unixMs={known.unixMs} />
    </span>
  );
}

export function Card(props: Titled & { readonly tools?: ComponentChildren }): VNode {
  const oldMark = useOldMark();
  return (
    <section class="card" aria-label={props.title}>
      <header>
        <h2>{props.title}</h2>
        <span class="muted">{oldMark ?? props.note}</span>
        {props.tools}
      </header>
      {props.children}
    </section>
  );
}

export function Stat({ title, note, tone, children }: Titled & { readonly tone?: Tone }): VNode {
  const oldMark = useOldMark();
  return (
    <div class="stat">
      <dt>{title}</dt>
      <dd class={`figure ${oldMark ? "muted" : (tone ?? "")}`}>{children}</dd>
      <dd class="muted">{oldMark ?? note}</dd>
    </div>
  );
}

export function Badge({ tone, children }: Parent & { readonly tone: Tone }): VNode {
  return <span class={`badge ${tone}`}>{children}</span>;
}

/** Illustrates a figure that stands beside it. `share` is between 0 and 1. */
export function Meter({ share, tone }: { readonly share: number; readonly tone: Tone }): VNode {
  return (
    <span class={`meter ${tone}`} aria-hidden="true">
      {share > 0 && <span style={{ width: `${Math.min(1, share) * 100}%` }} />}
    </span>
  );
}

/** Returns the tone for a meter that shows how full something is. */
export function fillTone(share: number): Tone {
  if (share >= 0.95) return "problem";
  return share >= 0.8 ? "warning" : "accent";
}

export function Time({ unixMs }: { readonly unixMs: number }): VNode {
  const exact = new Date(unixMs).toISOString();
  return (
    <time dateTime={exact} title={exact}>
      {moment(unixMs)}
    </time>
  );
}

/** A parameter in the URL's fragment, with the values among which the user can choose. */
export interface Choice<Value extends string> {
  readonly parameter: string;
  readonly title: string;
  readonly labels: Readonly<Record<Value, string>>;
  /** The value if the URL lacks the parameter. Links to this value leave the parameter out. */
  readonly initial: NoInfer<Value>;
}

/** Returns the value that the URL selects, or the initial one if the parameter is missing or has an unknown value. */
export function chosenValue<Value extends string>(
  { parameter, labels, initial }: Choice<Value>,
  query: Readonly<Record<string, string>>,
): Value {
  const given = query[parameter] ?? "";
  return Object.hasOwn(labels, given) ? (given as Value) : initial;
}

/** Shows a link for each value of a choice, and highlights the current `value`. */
export function Choices<Value extends string>(props: {
  readonly choice: Choice<Value>;
  readonly value: Value;
}): VNode {
  const { parameter, title, labels, initial } = props.choice;
  return (
    <nav class="choices" aria-label={title}>
      {Object.entries<string>(labels).map(([value, label]) => (
        <a
          key={value}
          href={linkWith({ [parameter]: value === initial ? undefined : value })}
          aria-current={value === props.value}
        >
          {label}
        </a>
      ))}
    </nav>
  );
}

const HOUR_MS = 3_600_000;

export const PERIOD_MS = {
  "1h": HOUR_MS,
  "6h": 6 * HOUR_MS,
  "24h": 24 * HOUR_MS,
  "7d": 168 * HOUR_MS,
};

export const PERIOD: Choice<keyof typeof PERIOD_MS> = {
  parameter: "since",
  title: "Period",
  labels: { "1h": "1 hour", "6h": "6 hours", "24h": "24 hours", "7d": "7 days" },
  initial: "1h",
};
