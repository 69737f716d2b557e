/** The leases page, which shows who holds each lease and lock, why leases have ended, and who watches. */
import type { VNode } from "preact";
import type { EndReason } from "../../../../src/api/lease-ends.ts";
import type {
  EndedLease,
  ShownLease,
  ShownLock,
  ShownWatcher,
} from "../../../../src/reports/holders-report.ts";
import { bytes, count, counted } from "../base/format.ts";
import {
  Badge,
  Card,
  type Choice,
  Choices,
  chosenValue,
  PageHead,
  PERIOD,
  PERIOD_MS,
  Time,
} from "../base/parts.tsx";
import { PrefixSearch } from "../base/prefix.tsx";
import { linkTo, linkWith, type Route } from "../base/route.ts";
import { useAnswer } from "../base/server.ts";
import { Given, Loaded, None, Total } from "../base/states.tsx";
import { type Column, numberColumn, Table } from "../base/table.tsx";
import { clientCell, keysCell, remainingCell } from "./cells.tsx";

const EVERY_MS = 3_000;

/** The page's four views. A parameter of the URL chooses one of them. */
const VIEW: Choice<"leases" | "ended" | "locks" | "watchers"> = {
  parameter: "view",
  title: "View",
  labels: { leases: "Leases", ended: "Ended", locks: "Locks", watchers: "Watchers" },
  initial: "leases",
};

const REASONS: Readonly<Record<EndReason, string>> = {
  revoked: "revoked",
  neverRenewed: "never renewed",
  clientSilent: "client silent",
  disconnected: "disconnected",
  rejected: "renewal rejected",
  leaderLost: "leader lost",
  serverSlow: "server slow",
  memberLost: "member lost",
  unknown: "unknown",
};

type ViewProps = Pick<Route, "query">;

export function LeasesPage({ query }: ViewProps): VNode {
  const view = chosenValue(VIEW, query);
  const ChosenView = { leases: Leases, ended: EndedLeases, locks: Locks, watchers: Watchers }[view];
  return (
    <>
      <PageHead
        title="Leases, locks, and watchers"
        note="Which clients hold them, and why a lease ended"
      >
        <Choices choice={VIEW} value={view} />
      </PageHead>
      <ChosenView query={query} />
    </>
  );
}

const LEASE_COLUMNS: readonly Column<ShownLease>[] = [
  { title: "Lease", cell: ({ id }) => <code>{id}</code> },
  { title: "Keys", cell: keysCell, isWide: true },
  { title: "Holder", cell: ({ holder }) => clientCell(holder), isWide: true },
  {
    title: "Renewed",
    cell: ({ renewedUnixMs }) => renewedUnixMs && <Time unixMs={renewedUnixMs} />,
  },
  { title: "Expires in", cell: remainingCell, number: ({ remainingSeconds }) => remainingSeconds },
];

/** Lists the leases. If the URL has the parameter `lease`, as a link from a key does, lists only that lease. */
function Leases({ query: { lease } }: ViewProps): VNode {
  const report = useAnswer("leases", { id: lease }, { everyMs: EVERY_MS });
  const tools = lease !== undefined && (
    <a class="button" href={linkWith({ lease: undefined })}>
      Show all
    </a>
  );
  return (
    <Card
      title="Leases"
      note={
        lease === undefined && (
          <Given from={report}>{({ total }) => <Total count={total} noun="lease" />}</Given>
        )
      }
      tools={tools}
    >
      <Loaded from={report}>
        {({ leases, total }) => (
          <>
            {leases.length === 0 ? (
              <None
                icon="clock"
                title={lease === undefined ? "There are no leases" : "This lease does not exist"}
              >
                See the <a href={linkTo("leases", { view: "ended" })}>leases that have ended</a>.
              </None>
            ) : (
              <Table columns={LEASE_COLUMNS} rows={leases} idOf={({ id }) => id} />
            )}
            {leases.length < total && (
              <p class="more">
                Showing {count(leases.length)} of {counted(total, "lease")}.
              </p>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

const ENDED_COLUMNS: readonly Column<EndedLease>[] = [
  { title: "Ended", cell: ({ endedUnixMs }) => <Time unixMs={endedUnixMs} /> },
  { title: "Reason", cell: reasonCell },
  { title: "Lease", cell: ({ id }) => <code>{id}</code>, isWide: true },
  { title: "Keys", cell: keysCell, isWide: true },
  { title: "Details", cell: ({ text }) => <p class="prose">{text}</p>, isWide: true },
];

function reasonCell({ reason, isClusterFault }: EndedLease): VNode {
  const isPlanned = reason === "revoked" || reason === "neverRenewed";
  const toneWithoutFault = isPlanned ? "info" : "warning";
  return <Badge tone={isClusterFault ? "problem" : toneWithoutFault}>{REASONS[reason]}</Badge>;
}

function EndedLeases({ query }: ViewProps): VNode {
  const period = chosenValue(PERIOD, query);
  const report = useAnswer("endedLeases", {}, { everyMs: EVERY_MS, backMs: PERIOD_MS[period] });
  return (
    <Card title="Ended leases" tools={<Choices choice={PERIOD} value={period} />}>
      <Loaded from={report}>
        {({ ended, more }) => (
          <>
            {ended.length === 0 ? (
              <None icon="clock" title="No ended leases were recorded in this period" />
            ) : (
              <Table
                columns={ENDED_COLUMNS}
                rows={ended}
                idOf={({ id, endedUnixMs }) => `${id} ${endedUnixMs}`}
              />
            )}
            {more && <p class="more">Only the leases that ended last are shown.</p>}
          </>
        )}
      </Loaded>
    </Card>
  );
}

/** An election is listed as a lock. Its holder is the leader, and `holder.value` is what that leader has proclaimed. */
const LOCK_COLUMNS: readonly Column<ShownLock>[] = [
  {
    title: "Name",
    cell: ({ name, holder }) => (
      <>
        <a class="key" href={linkTo("keys", { prefix: `${name.text}/` })}>
          {name.text}
        </a>
        {holder.value !== "" && (
          <p class="muted">
            Leader: <span class="key">{holder.value}</span>
          </p>
        )}
      </>
    ),
  },
  { title: "Holder", cell: ({ holder }) => clientCell(holder.lease?.holder), isWide: true },
  {
    title: "Lease",
    cell: ({ holder }) => holder.lease && <code>{holder.lease.id}</code>,
    isWide: true,
  },
  {
    title: "Requested",
    cell: ({ holder }) => holder.queuedUnixMs && <Time unixMs={holder.queuedUnixMs} />,
  },
  {
    title: "Expires in",
    cell: ({ holder }) => remainingCell(holder.lease),
    number: ({ holder }) => holder.lease?.remainingSeconds ?? null,
  },
  { title: "Waiting", cell: waitersCell, isWide: true },
];

function waitersCell({ waiters, waiterCount }: ShownLock): VNode {
  if (waiterCount === 0) return <span class="muted">None</span>;
  return (
    <details>
      <summary>{counted(waiterCount, "client")}</summary>
      {waiters.map(({ key, lease, queuedUnixMs }) => (
        <p key={key.text}>
          <span class="key">{lease?.holder?.address ?? key.text}</span>{" "}
          {queuedUnixMs !== null && (
            <span class="muted">
              since <Time unixMs={queuedUnixMs} />
            </span>
          )}
        </p>
      ))}
    </details>
  );
}

function Locks({ query: { prefix = "" } }: ViewProps): VNode {
  const report = useAnswer("locks", { prefix }, { everyMs: EVERY_MS });
  const search = <PrefixSearch prefix={prefix} linkOf={(typed) => linkWith({ prefix: typed })} />;
  return (
    <Card title="Locks and elections" tools={search}>
      <Loaded from={report}>
        {({ locks, more }) => (
          <>
            {locks.length === 0 ? (
              <None
                icon="leases"
                title={prefix === "" ? "No locks are held" : "No lock has this prefix"}
              >
                Locks and elections of <code>quorate ctl</code> and of etcd's client libraries
                appear here.
              </None>
            ) : (
              <Table columns={LOCK_COLUMNS} rows={locks} idOf={({ name }) => name.text} />
            )}
            {more && <p class="more">There are more locks. Search by prefix to find them.</p>}
          </>
        )}
      </Loaded>
    </Card>
  );
}

/** Links to the watched key or prefix on the keys page. For any other range, `text` is its first key. */
function linkToWatched(kind: ShownWatcher["kind"], text: string): string {
  if (kind === "key") return linkTo("keys", { key: text });
  if (kind === "prefix") return linkTo("keys", { prefix: text });
  return linkTo("keys", { from: text });
}

const WATCHER_COLUMNS: readonly Column<ShownWatcher>[] = [
  {
    title: "Watches",
    cell: ({ key: { text }, kind, rangeText }) => (
      <a class="key" href={linkToWatched(kind, text)}>
        {rangeText}
      </a>
    ),
  },
  {
    title: "Client",
    cell: ({ client }) => client.address && <span class="key address">{client.address}</span>,
    isWide: true,
  },
  { title: "User", cell: ({ client }) => client.user },
  { title: "Member", cell: ({ member }) => member },
  numberColumn(
    "Lag",
    ({ lagRevisions }) => lagRevisions,
    (lag) => counted(lag, "revision"),
  ),
  numberColumn("Queued", ({ queuedBytes }) => queuedBytes, bytes),
];

function Watchers(): VNode {
  const report = useAnswer("watchers", {}, { everyMs: EVERY_MS });
  return (
    <Card
      title="Watchers"
      note={<Given from={report}>{({ total }) => <Total count={total} noun="watcher" />}</Given>}
    >
      <Loaded from={report}>
        {({ watchers, total }) => (
          <>
            {watchers.length === 0 ? (
              <None icon="eye" title="No watchers to show" />
            ) : (
              <Table
                columns={WATCHER_COLUMNS}
                rows={watchers}
                idOf={(watcher) => `${watchers.indexOf(watcher)}`}
              />
            )}
            {watchers.length < total && (
              <p class="more">Showing the {count(watchers.length)} watchers that lag the most.</p>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
