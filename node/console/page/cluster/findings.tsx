/** Shows the findings of `quorate ctl doctor`. */
import type { ComponentChildren, VNode } from "preact";
import { counted, sentence } from "../base/format.ts";
import { Icon } from "../base/icon.tsx";
import { Badge, Card, Time } from "../base/parts.tsx";
import { linkTo } from "../base/route.ts";
import type { Answer } from "../base/server.ts";
import { Loaded } from "../base/states.tsx";
import { type Finding, healthOf, troublesOf } from "./health.ts";
import type { Pulse } from "./pulse.ts";

/**
 * Matches the "Not checked" sentences in the doctor's summary. They are cut from it, because the page has a separate row for
 * them.
 */
const UNCHECKED_SENTENCES = /(^| )Not checked: .*/;

/** Shows the worst ongoing finding, at the top of all pages except the cluster page. */
export function Headline({ pulse }: { readonly pulse: Pulse }): VNode | null {
  const troubles = troublesOf(pulse);
  const worst = troubles.find(({ isOngoing }) => isOngoing);
  if (worst === undefined) return null;
  return (
    <section class={`card notice headline ${worst.severity}`} aria-label="Top finding">
      <Icon name={worst.severity} />
      <span>
        {pulse.diagnosis.state === "old" && "At the last check: "}
        {withCode(worst.cause.split("\n")[0] ?? "")}
      </span>
      <a class="link" href={linkTo("cluster")}>
        {troubles.length === 1 ? "See what to do" : `See all ${troubles.length} findings`}
      </a>
    </section>
  );
}

/** Shows the number of problems and warnings in the navigation, including those that have ended. */
export function FindingCount({ pulse }: { readonly pulse: Pulse }): VNode | null {
  const troubles = troublesOf(pulse);
  const [worst] = troubles;
  if (worst === undefined) return null;
  const label = counted(troubles.length, "finding");
  return (
    <span class={`badge ${worst.severity}`} role="img" aria-label={label} title={label}>
      {troubles.length}
    </span>
  );
}

/** The card on the cluster page that lists all findings. They cover the `period` that is chosen for the events. */
export function Findings(props: { readonly pulse: Pulse; readonly period: string }): VNode {
  const { pulse, period } = props;
  const { data, state } = pulse.diagnosis;
  // A finding with the severity "ok" is the doctor's summary. It is hidden when out of date, because it may no longer be true.
  const isCurrent = state !== "old" && pulse.overview.state !== "old";
  const summaries = (isCurrent ? (data?.findings ?? []) : [])
    .filter(({ severity }) => severity === "ok")
    .map(({ cause }) => cause.replace(UNCHECKED_SENTENCES, "").trim())
    .filter((text) => text !== "");
  // The summary gets the "ok" icon only if the cluster's overall health is "ok" too.
  const summaryTone = healthOf(pulse).tone === "ok" ? "ok" : "info";
  const note = data && (
    <>
      Last {period}, checked at <Time unixMs={data.unixMs} />
    </>
  );
  return (
    <Card title="Findings" note={note}>
      <Loaded from={pulse.diagnosis}>
        {({ notChecked }) => (
          <ul class="findings">
            {troublesOf(pulse).map((finding, at) => (
              <FindingRow key={at} finding={finding} />
            ))}
            {summaries.map((cause) => (
              <li key={cause}>
                <span class={summaryTone} role="img" aria-label={summaryTone}>
                  <Icon name={summaryTone} />
                </span>
                <p>{withCode(cause)}</p>
              </li>
            ))}
            <NotChecked notChecked={notChecked} />
          </ul>
        )}
      </Loaded>
    </Card>
  );
}

/** The row for what the doctor could not examine. Skipped checks that have the same reason share a line. */
function NotChecked({ notChecked }: Pick<Answer<"findings">, "notChecked">): VNode | null {
  const reasons = [...new Set(notChecked.map(({ reason }) => reason))];
  const lines = reasons.map((reason) => {
    const subjects = notChecked
      .filter((one) => one.reason === reason)
      .map(({ subject }) => subject);
    return sentence(`${subjects.join(", ")}: ${reason}`).replace(/^./, (first) =>
      first.toUpperCase(),
    );
  });
  if (lines.length === 0) return null;
  return (
    <li>
      <span class="info">
        <Icon name="unknown" />
      </span>
      <div>
        <p class="muted">Not checked</p>
        {lines.map((line) => (
          <p key={line}>{withCode(line)}</p>
        ))}
      </div>
    </li>
  );
}

/** Renders text between backticks as code. The doctor marks commands that way. */
function withCode(text: string): ComponentChildren {
  // `split` puts the captured text at the odd positions.
  return text
    .split(/`([^`]+)`/)
    .map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>));
}

function FindingRow({ finding }: { readonly finding: Finding }): VNode {
  const { severity, unixMs, isOngoing, cause, effect, remedy } = finding;
  return (
    <li>
      <span class={severity} role="img" aria-label={severity}>
        <Icon name={severity} />
      </span>
      <div>
        <p class="cause">{withCode(cause)}</p>
        {effect !== "" && <p>{withCode(effect)}</p>}
        {remedy !== "" && (
          <p class="muted">
            <b>What to do:</b> {withCode(remedy)}
          </p>
        )}
      </div>
      <span class="when muted">
        {unixMs !== null && <Time unixMs={unixMs} />}
        <Badge tone={isOngoing ? severity : "info"}>{isOngoing ? "ongoing" : "ended"}</Badge>
      </span>
    </li>
  );
}
