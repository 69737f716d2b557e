/**
 * The cluster page, which shows the present state of the cluster and its recent events. Its data is the pulse (pulse.ts): the
 * doctor's findings, and recent samples of the overview (each member's status) and of the vitals (each member's counters).
 */
import type { VNode } from "preact";
import { countedTowardQuota } from "../../../../src/reports/quota.ts";
import { span } from "../../../../src/base/time-text.ts";
import { colorAt } from "../base/colors.ts";
import { bytes, count, NONE, percent, rough, sentence } from "../base/format.ts";
import {
  Badge,
  Card,
  chosenValue,
  fillTone,
  Meter,
  PageHead,
  PERIOD,
  Stat,
  type Tone,
} from "../base/parts.tsx";
import type { Route } from "../base/route.ts";
import { Given, Loaded } from "../base/states.tsx";
import { type Column, numberColumn, Table } from "../base/table.tsx";
import { Charts, revisionOf, revisionRate } from "./charts.tsx";
import { Findings } from "./findings.tsx";
import { healthOf } from "./health.ts";
import type { Member, Overview, Pulse } from "./pulse.ts";
import { Timeline } from "./timeline.tsx";
import "./cluster.css";

/** A long URL may break anywhere but in its port. */
const PORT = /:\d+$/;

const ROLE_TONES: Readonly<Record<Member["role"], Tone>> = {
  leader: "accent",
  follower: "info",
  learner: "info",
  unreachable: "problem",
};

export function ClusterPage({
  query,
  pulse,
}: Pick<Route, "query"> & { readonly pulse: Pulse }): VNode {
  const { data } = pulse.overview;
  const period = chosenValue(PERIOD, query);
  const health = healthOf(pulse);
  return (
    <>
      <PageHead
        title="Cluster"
        note={
          data?.clusterId && (
            <>
              ID <code>{data.clusterId}</code>
            </>
          )
        }
      />
      <Findings pulse={pulse} period={PERIOD.labels[period]} />
      <dl class="stats">
        <Stat title="Status" tone={health.tone} note={health.note}>
          {health.title}
        </Stat>
        <Given from={pulse.overview}>
          {(overview) => <Summary overview={overview} pulse={pulse} />}
        </Given>
      </dl>
      <Card title="Members">
        <Loaded from={pulse.overview}>
          {({ members }) => (
            <Table
              columns={columnsOf(members, pulse)}
              rows={members}
              idOf={({ id }) => id}
              problemOf={problemOf}
            />
          )}
        </Loaded>
      </Card>
      <Given from={pulse.overview}>{() => <Charts pulse={pulse} />}</Given>
      <Timeline
        version={pulse.version}
        query={query}
        members={data?.members.map(({ name }) => name) ?? []}
      />
    </>
  );
}

function Summary({
  overview,
  pulse,
}: {
  readonly overview: Overview;
  readonly pulse: Pulse;
}): VNode {
  const leader = overview.members.find(({ role }) => role === "leader");
  // The status of the member with the largest store. Undefined if no member has responded.
  const [fullest] = overview.members
    .flatMap(({ status }) => status ?? [])
    .toSorted((a, b) => b.storeBytes - a.storeBytes);
  const previousOverview = pulse.overviews.at(-2)?.data;
  const rate = revisionRate(overview, previousOverview);
  return (
    <>
      <Stat title="Leader" note={leader?.status && `Term ${count(leader.status.term)}`}>
        {leader?.name ?? NONE}
      </Stat>
      <Stat title="Revision" note={rate !== null && `${rough(rate)} per second`}>
        {fullest === undefined ? NONE : count(revisionOf(overview))}
      </Stat>
      <Stat
        title="Store"
        note={
          fullest !== undefined &&
          fullest.quotaBytes > 0 &&
          `${percent(highestQuotaShare(overview, pulse))} of the ${bytes(fullest.quotaBytes)} quota`
        }
      >
        {fullest === undefined ? NONE : bytes(fullest.storeBytes)}
      </Stat>
    </>
  );
}

type Vitals = Pulse["vitals"][number]["data"]["vitals"][number];

/** Returns the member's latest counters of calls, disk, and CPU. Returns undefined if it does not respond or reports none. */
function vitalsOf({ id, status }: Member, pulse: Pulse): Vitals | undefined {
  if (status === null) return undefined;
  return pulse.vitals.at(-1)?.data.vitals.find(({ memberId }) => memberId === id);
}

/** Returns the share of its quota that the member uses, where 1 is all of it. Returns 0 if the quota is not known. */
function quotaShareOf(member: Member, pulse: Pulse): number {
  const { status } = member;
  if (status === null || status.quotaBytes === 0) return 0;
  const reportedBytes = vitalsOf(member, pulse)?.disk.quotaUsedBytes;
  return countedTowardQuota(reportedBytes, status.storeBytes) / status.quotaBytes;
}

function highestQuotaShare({ members }: Overview, pulse: Pulse): number {
  return Math.max(...members.map((member) => quotaShareOf(member, pulse)));
}

function columnsOf(members: readonly Member[], pulse: Pulse): Column<Member>[] {
  // Rounded to whole seconds.
  const uptimeMs = (member: Member): number | null => {
    const vitals = vitalsOf(member, pulse);
    return vitals ? Math.round((vitals.unixMs - vitals.startedUnixMs) / 1000) * 1000 : null;
  };
  return [
    {
      title: "Name",
      cell: (member) => <Name member={member} color={colorAt(members.indexOf(member))} />,
    },
    { title: "Role", cell: ({ role }) => <Badge tone={ROLE_TONES[role]}>{role}</Badge> },
    { title: "Release", cell: (member) => vitalsOf(member, pulse)?.release || null },
    { title: "etcd API", cell: ({ status }) => status?.version ?? null },
    numberColumn("Uptime", uptimeMs, span),
    numberColumn(
      "Connections",
      (member) => vitalsOf(member, pulse)?.traffic.connections ?? null,
      count,
    ),
    numberColumn("Lag in entries", ({ status }) => status?.lag ?? null, count),
    numberColumn("Response time", ({ status }) => status && Math.ceil(status.answerMs), span),
    {
      title: "Store",
      number: ({ status }) => status?.storeBytes ?? null,
      cell: (member) => {
        const { status } = member;
        if (status === null) return null;
        const share = quotaShareOf(member, pulse);
        return (
          <>
            {bytes(status.storeBytes)}
            {status.quotaBytes > 0 && <Meter share={share} tone={fillTone(share)} />}
          </>
        );
      },
    },
  ];
}

function Name({ member, color }: { readonly member: Member; readonly color: string }): VNode {
  const { id, name, clientUrls } = member;
  return (
    <div class="member">
      <span class="dot" style={{ color }} />
      <strong title={`ID ${id}`}>{name}</strong>
      {clientUrls.map((url) => (
        <span key={url} class="muted key">
          {url.replace(PORT, "")}
          <span class="address">{PORT.exec(url)?.[0]}</span>
        </span>
      ))}
    </div>
  );
}

/**
 * Returns the member's errors as sentences, or why it does not respond. An alarm such as `memberID:1 alarm:NOSPACE` is reworded.
 */
function problemOf({ status, reason }: Member): string {
  const errors = (status?.errors ?? [reason ?? "it does not respond"]).map((error) =>
    sentence(error.replace(/^.*\balarm:\s*(\w+).*/, "the cluster has a $1 alarm")),
  );
  return [...new Set(errors)].join(" ");
}
