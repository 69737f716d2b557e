/** Shows the members' events on a timeline with a lane for each member, and in a list with the newest event first. */
import type { VNode } from "preact";
import { count, moment } from "../base/format.ts";
import { Icon } from "../base/icon.tsx";
import {
  Badge,
  Card,
  type Choice,
  Choices,
  chosenValue,
  PERIOD,
  PERIOD_MS,
  Time,
} from "../base/parts.tsx";
import type { Route } from "../base/route.ts";
import { type Answer, useAnswer } from "../base/server.ts";
import { Loaded, None } from "../base/states.tsx";

const EVENTS_POLL_MS = 5_000;
const SPAN_MS_MIN = 60_000;

const FILTER: Choice<"all" | "trouble"> = {
  parameter: "events",
  title: "Severity",
  labels: { all: "All", trouble: "Warnings and problems" },
  initial: "all",
};

type MemberEvent = Answer<"events">["events"][number];

interface TimelineProps extends Pick<Route, "query"> {
  /** Any value. When it changes, the events are reloaded at once. */
  readonly version: unknown;
  readonly members: readonly string[];
}

export function Timeline({ version, query, members }: TimelineProps): VNode {
  const period = chosenValue(PERIOD, query);
  const backMs = PERIOD_MS[period];
  const report = useAnswer("events", {}, { everyMs: EVENTS_POLL_MS, backMs, version });
  const filter = chosenValue(FILTER, query);
  // The period is chosen here, below the charts. Above them, it would seem to apply to them too.
  const tools = (
    <div class="tools">
      <Choices choice={FILTER} value={filter} />
      <Choices choice={PERIOD} value={period} />
    </div>
  );
  return (
    <Card title="Events" tools={tools}>
      <Loaded from={report}>
        {({ events, more }) => {
          const shown = events.filter(({ severity }) => filter === "all" || severity !== "info");
          return (
            <>
              {shown.length === 0 ? (
                <None icon="clock" title="No events to show">
                  Members record elections, stalls, slow disks, and failed calls.
                </None>
              ) : (
                <>
                  <Lanes events={shown} members={members} backMs={backMs} />
                  <ol class="events" tabIndex={0} aria-label="Events, newest first">
                    {shown.toReversed().map((event) => (
                      <EventRow key={idOf(event)} event={event} />
                    ))}
                  </ol>
                </>
              )}
              {more && <p class="more">Only the latest {count(events.length)} events were read.</p>}
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}

/**
 * Draws a lane for each member, from the first event until now. The list below has the same facts, for users of screen readers
 * and keyboards.
 */
function Lanes(props: {
  readonly events: readonly MemberEvent[];
  readonly members: readonly string[];
  readonly backMs: number;
}): VNode {
  const { events, members, backMs } = props;
  const endMs = Date.now();
  const msSinceFirstEvent = endMs - (events[0]?.unixMs ?? 0);
  // The lanes begin 3% before the first event, so that it does not touch the edge.
  const spanMs = Math.min(backMs, Math.max(SPAN_MS_MIN, msSinceFirstEvent * 1.03));
  // Returns a time's position in a lane, from 0 at the left edge to 1 for now.
  const positionOf = (unixMs: number): number =>
    Math.max(0, Math.min(1, 1 - (endMs - unixMs) / spanMs));
  const reveal = (event: MemberEvent): void => document.getElementById(idOf(event))?.focus();
  return (
    <div class="lanes" aria-hidden="true">
      {[...new Set([...members, ...events.map(({ member }) => member)])].map((name) => (
        <div key={name}>
          <span>{name}</span>
          <div class="lane">
            {events
              .filter(({ member }) => member === name)
              .map((event) => (
                <span
                  key={idOf(event)}
                  class={event.severity}
                  title={`${moment(event.unixMs)} ${event.text}`}
                  onClick={() => reveal(event)}
                  style={{
                    left: `${positionOf(event.unixMs) * 100}%`,
                    right: `${(1 - positionOf(event.unixMs + event.durationMs)) * 100}%`,
                  }}
                />
              ))}
          </div>
        </div>
      ))}
      <div>
        <span />
        <div class="axis muted">
          <span>{moment(endMs - spanMs)}</span>
          <span>{moment(endMs - spanMs / 2)}</span>
          <span>now</span>
        </div>
      </div>
    </div>
  );
}

function EventRow({ event }: { readonly event: MemberEvent }): VNode {
  const { unixMs, severity, member, text, isOngoing } = event;
  return (
    <li id={idOf(event)} tabIndex={-1}>
      <span class={severity} role="img" aria-label={severity}>
        <Icon name={severity} />
      </span>
      <Time unixMs={unixMs} />
      <strong>{member}</strong>
      <p>
        {text} {isOngoing && <Badge tone={severity}>ongoing</Badge>}
      </p>
    </li>
  );
}

function idOf({ memberId, sequence }: MemberEvent): string {
  return `event-${memberId}-${sequence}`;
}
