/** What `quorate ctl doctor` says. */
import type { ComponentChildren, VNode } from "preact";
import { Icon } from "../base/icon.tsx";
import { Badge, Card, Time } from "../base/parts.tsx";
import type { Answer, Polled } from "../base/server.ts";
import { Empty, Loaded } from "../base/states.tsx";

type Finding = Answer<"findings">["findings"][number];

/** The worst of what is still wrong, for the top of the page. */
export function Headline({ findings }: { readonly findings: readonly Finding[] }): VNode | null {
  const [worst, ...others] = findings.filter(
    ({ severity, isOngoing }) => severity !== "ok" && isOngoing,
  );
  if (worst === undefined) return null;
  return (
    <p class={`card notice headline ${worst.severity}`}>
      <Icon name={worst.severity} />
      <span>{worst.cause}</span>
      <button class="link" onClick={() => document.getElementById("findings")?.focus()}>
        {others.length === 0 ? "What to do" : `${others.length} more`}
      </button>
    </p>
  );
}

export function Findings(props: {
  readonly diagnosis: Polled<Answer<"findings">>;
  readonly tools: ComponentChildren;
}): VNode {
  const { diagnosis, tools } = props;
  return (
    <Card title="Findings" tools={tools}>
      <Loaded from={diagnosis}>
        {({ findings }) =>
          findings.length === 0 ? (
            <Empty icon="ok" title="Nothing was found" />
          ) : (
            <ul class="findings" id="findings" tabIndex={-1}>
              {findings.map((finding, at) => (
                <FindingRow key={at} finding={finding} />
              ))}
            </ul>
          )
        }
      </Loaded>
    </Card>
  );
}

function FindingRow({ finding }: { readonly finding: Finding }): VNode {
  const { severity, unixMs, isOngoing, cause, effect, remedy } = finding;
  return (
    <li>
      <span class={severity} role="img" aria-label={severity}>
        <Icon name={severity} />
      </span>
      <div>
        <p class={severity === "ok" ? "" : "cause"}>{cause}</p>
        {effect !== "" && <p>{effect}</p>}
        {remedy !== "" && (
          <p class="muted">
            <b>What to do:</b> {remedy}
          </p>
        )}
      </div>
      {severity !== "ok" && (
        <span class="when muted">
          {unixMs !== null && <Time unixMs={unixMs} />}
          <Badge tone={isOngoing ? severity : "info"}>{isOngoing ? "ongoing" : "over"}</Badge>
        </span>
      )}
    </li>
  );
}
