/**
 * The usage page, which shows what fills the store. A member normally counts the keys and bytes itself. etcd
 * cannot, so its report is null, and the page offers a scan that reads all keys instead.
 */
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { span } from "../../../../src/base/time-text.ts";
import {
  limitsWithoutRow,
  type UsageBy,
  type UsageFigures,
  type UsageReport,
  type UsageRow,
} from "../../../../src/reports/usage-report.ts";
import type { ShownLimit } from "../../../../src/reports/writers-report.ts";
import { colorAt } from "../base/colors.ts";
import { bytes, count, counted, moment, NONE, percent, rough } from "../base/format.ts";
import {
  Card,
  type Choice,
  Choices,
  chosenValue,
  fillTone,
  Meter,
  PageHead,
  PERIOD_MS,
  Stat,
} from "../base/parts.tsx";
import type { Known } from "../base/known.ts";
import { Crumbs } from "../base/prefix.tsx";
import { linkTo, linkWith, type Route } from "../base/route.ts";
import { useAnswer } from "../base/server.ts";
import { Given, Loaded, None } from "../base/states.tsx";
import { type Column, numberColumn, Table } from "../base/table.tsx";
import type { Pulse } from "../cluster/pulse.ts";
import { ScanOffer, useScan } from "./scan.tsx";
import { type Tile, Treemap } from "./treemap.tsx";
import { NearlyFull, Writers } from "./writers.tsx";
import "./usage.css";

/** A count costs a member processor time. It is repeated this often, and whenever the store's size changes by `SIZE_STEP`. */
const USAGE_EVERY_MS = 30_000;
const SIZE_STEP = 1.05;
const WRITERS_EVERY_MS = 5_000;
const OTHER_COLOR = "#8892a4";

const GROUP_BY: Choice<UsageBy | "auto"> = {
  parameter: "by",
  title: "Group by",
  labels: { auto: "Auto", prefix: "Prefix", resource: "Resource", namespace: "Namespace" },
  initial: "auto",
};

const GROWTH_PERIOD: Choice<"24h" | "7d"> = {
  parameter: "since",
  title: "Growth in",
  labels: { "24h": "24 hours", "7d": "7 days" },
  initial: "24h",
};

type Row = UsageRow & Pick<Tile, "color" | "href">;

export function UsagePage({
  query,
  pulse,
}: Pick<Route, "query"> & { readonly pulse: Pulse }): VNode {
  const { prefix = "" } = query;
  const [by, growth] = [chosenValue(GROUP_BY, query), chosenValue(GROWTH_PERIOD, query)];

  const grouping = by === "auto" ? undefined : by;
  const writers = useAnswer(
    "writers",
    { prefix },
    { everyMs: WRITERS_EVERY_MS, isCheap: true, version: pulse.version },
  );
  const sizes = pulse.overview.data?.members.map(({ status }) => status?.usedBytes ?? 0) ?? [];
  const version = `${pulse.version} ${Math.round(Math.log(Math.max(1, ...sizes)) / Math.log(SIZE_STEP))}`;
  const scan = useScan(prefix, grouping);
  const countedByMember = useAnswer(
    "usage",
    { prefix, by: grouping },
    { everyMs: USAGE_EVERY_MS, backMs: PERIOD_MS[growth], version },
  );
  // The result of a scan, if the user has run one, takes the place of the member's count.
  const usage: Known<UsageReport | null> = scan.data === undefined ? countedByMember : scan;
  const data = usage.data ?? undefined;
  const subtitle = useMemo(
    () => (data === undefined ? "What fills the store" : asOfText(data)),
    [data],
  );
  return (
    <>
      <PageHead title="Usage" note={subtitle} />
      {writers.state !== "old" && writers.data !== undefined && <NearlyFull {...writers.data} />}
      <Given from={usage}>{(report) => report && <Summary {...report} />}</Given>
      <Writers from={writers} />
      <section class="card" aria-label="Sizes">
        <header>
          <Crumbs prefix={prefix} linkOf={(above) => linkWith({ prefix: above })} />
          {scan.data !== undefined && (
            <button class="button" onClick={scan.start}>
              Read again
            </button>
          )}
          <Choices choice={GROUP_BY} value={by} />
        </header>
        <Loaded from={usage}>
          {(report) => (report === null ? <ScanOffer {...scan} /> : <Sizes {...report} />)}
        </Loaded>
      </section>
      <Given from={usage}>{(report) => report && <Tables data={report} growth={growth} />}</Given>
    </>
  );
}

function Tables({
  data,
  growth,
}: {
  readonly data: UsageReport;
  readonly growth: keyof typeof GROWTH_PERIOD.labels;
}): VNode {
  const [rows, limits] = [rowsOf(data), limitsWithoutRow(data)];
  return (
    <>
      {rows.length > 0 && (
        <Card
          title={`By ${data.by}`}
          note={data.writesMs > 0 && `Writes in the last ${span(data.writesMs)}`}
          tools={data.sinceUnixMs !== null && <Choices choice={GROWTH_PERIOD} value={growth} />}
        >
          <Table
            columns={columnsOf(data.total)}
            rows={rows}
            idOf={({ href, name }) => href ?? name}
          />
        </Card>
      )}
      {limits.length > 0 && (
        <Card title="Limited prefixes">
          <Table columns={LIMIT_COLUMNS} rows={limits} idOf={(limit) => limit.prefix.text} />
        </Card>
      )}
      {data.largest.length > 0 && (
        <Card title="Largest values">
          <Table columns={LARGEST_COLUMNS} rows={data.largest} idOf={({ key }) => key.text} />
        </Card>
      )}
    </>
  );
}

function Sizes(report: UsageReport): VNode {
  const rows = rowsOf(report);
  if (rows.length === 0) return <None icon="usage" title="Nothing is stored here" />;
  return (
    <>
      <Treemap tiles={rows.map(tileOf)} />
      <p class="swatches muted">
        <span>Current versions</span>
        {report.total.historyBytes !== null && (
          <span class="hatched">History, which a compaction removes</span>
        )}
      </p>
    </>
  );
}

function asOfText({ revision, ageMs }: UsageReport): string {
  return `As of ${moment(Date.now() - (ageMs ?? 0))}, revision ${count(revision)}`;
}

function Summary({ total, space, sinceUnixMs, writesMs, isPartial }: UsageReport): VNode {
  const { keys, liveBytes, historyBytes, grewBytes, writesPerSecond } = total;
  const quotaShare = space?.quotaBytes ? space.quotaUsedBytes / space.quotaBytes : null;
  const tone = fillTone(quotaShare ?? 0);
  return (
    <dl class="stats">
      <Stat
        title={isPartial ? "Keys that you may read" : "Keys"}
        note={
          writesPerSecond !== null &&
          `${rough(writesPerSecond)} writes per second in the last ${span(writesMs)}`
        }
      >
        {count(keys)}
      </Stat>
      <Stat
        title="Current versions"
        note={historyBytes !== null && `and ${bytes(historyBytes)} of history`}
      >
        {bytes(liveBytes)}
      </Stat>
      <Stat
        title="Growth"
        note={sinceUnixMs === null ? "No earlier count" : `since ${moment(sinceUnixMs)}`}
      >
        {grewBytes === null ? NONE : growthText(grewBytes)}
      </Stat>
      {space !== null && (
        <Stat
          title="Whole store"
          note={quotaShare !== null && quotaText(quotaShare, space.fullInMs)}
        >
          {bytes(space.dbBytes)}
          {quotaShare !== null && <Meter share={quotaShare} tone={tone} />}
        </Stat>
      )}
    </dl>
  );
}

function quotaText(share: number, fullInMs: number | null): string {
  const forecast = fullInMs === null ? "" : `, full in ${span(fullInMs)}`;
  return `${percent(share)} of the quota${forecast}`;
}

/** Returns the rows with their colors and links. A prefix links to its own usage, and a single key links to the keys page. */
function rowsOf({ rows, other, prefix: { text: reportPrefix } }: UsageReport): Row[] {
  const named = rows.map((row, at): Row => {
    const { prefix, key } = row;
    // `by: undefined` resets the grouping to "auto".
    const usageLink =
      prefix === null ? undefined : linkWith({ prefix: prefix.text, by: undefined });
    const href = key === null ? usageLink : linkTo("keys", { prefix: reportPrefix, key: key.text });
    return { ...row, color: colorAt(at), href };
  });
  const othersRow = {
    name: "Others",
    prefix: null,
    key: null,
    limit: null,
    color: OTHER_COLOR,
    href: undefined,
  };
  return other === null ? named : [...named, { ...other, ...othersRow }];
}

function tileOf(row: Row): Tile {
  const { name, keys, historyBytes, color, href } = row;
  const value = sizeOf(row);
  const notes = [bytes(value), counted(keys, "key")];
  // A tile shows only the last part of its name, because the path above the treemap shows the rest.
  const short = /[^/]+\/?$/.exec(name)?.[0] ?? name;
  return {
    name: short,
    notes,
    value,
    hatched: (historyBytes ?? 0) / Math.max(1, value),
    color,
    href,
  };
}

function columnsOf(total: UsageFigures): Column<Row>[] {
  const shareOf = (row: Row): number => sizeOf(row) / Math.max(1, sizeOf(total));
  return [
    {
      title: "Name",
      cell: ({ name, href, color }) => (
        <span class="named">
          <span class="dot" style={{ color }} />
          {href === undefined ? (
            name
          ) : (
            <a class="key" href={href}>
              {name}
            </a>
          )}
        </span>
      ),
    },
    {
      title: "Share",
      number: shareOf,
      cell: (row) => (
        <>
          {percent(shareOf(row))}
          <Meter share={shareOf(row)} tone="accent" />
        </>
      ),
    },
    numberColumn("Keys", ({ keys }) => keys, count),
    numberColumn("Current", ({ liveBytes }) => liveBytes, bytes),
    numberColumn("History", ({ historyBytes }) => historyBytes, bytes),
    numberColumn("Growth", ({ grewBytes }) => grewBytes, growthText),
    numberColumn("Writes/s", ({ writesPerSecond }) => writesPerSecond, rough),
    numberColumn("Largest", ({ largestBytes }) => largestBytes, bytes),
    limitColumn(({ limit }) => limit),
  ];
}

function limitColumn<Item>(limitOf: (row: Item) => ShownLimit | null): Column<Item> {
  const shareOf = ({ usedBytes, limitBytes }: ShownLimit): number => usedBytes / limitBytes;
  return {
    title: "Limit",
    number: (row) => {
      const limit = limitOf(row);
      return limit && shareOf(limit);
    },
    cell: (row) => {
      const limit = limitOf(row);
      if (limit === null) return null;
      const share = shareOf(limit);
      return (
        <>
          {share >= 1 ? "Reached" : `${percent(share)} of`} {bytes(limit.limitBytes)}
          <Meter share={share} tone={fillTone(share)} />
        </>
      );
    },
  };
}

const LIMIT_COLUMNS: readonly Column<ShownLimit>[] = [
  {
    title: "Prefix",
    cell: ({ prefix: { text } }) => (
      <a class="key" href={linkWith({ prefix: text, by: undefined })}>
        {text}
      </a>
    ),
  },
  numberColumn("Current", ({ usedBytes }) => usedBytes, bytes),
  limitColumn((limit) => limit),
];

const LARGEST_COLUMNS: readonly Column<UsageReport["largest"][number]>[] = [
  {
    title: "Key",
    cell: ({ key: { text } }) => (
      <a class="key" href={linkTo("keys", { key: text })}>
        {text}
      </a>
    ),
  },
  numberColumn("Size", (largest) => largest.bytes, bytes),
];

function sizeOf({ liveBytes, historyBytes }: UsageFigures): number {
  return liveBytes + (historyBytes ?? 0);
}

function growthText(grewBytes: number): string {
  return `${grewBytes > 0 ? "+" : ""}${bytes(grewBytes)}`;
}
