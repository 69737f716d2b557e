/** What fills the store. */
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { span } from "../../../../src/base/time-text.ts";
import type {
  UsageBy,
  UsageFigures,
  UsageReport,
  UsageRow,
} from "../../../../src/reports/usage-report.ts";
import { colorAt } from "../base/colors.ts";
import { bytes, count, counted, moment, NONE, percent, rough } from "../base/format.ts";
import {
  Card,
  type Choice,
  Choices,
  chosen,
  fillTone,
  Meter,
  PageHead,
  PERIOD_MS,
  Stat,
} from "../base/parts.tsx";
import { Crumbs } from "../base/prefix.tsx";
import { linkTo, linkWith, type Route } from "../base/route.ts";
import { useAnswer } from "../base/server.ts";
import { Empty, Loaded } from "../base/states.tsx";
import { type Column, numberColumn, Table } from "../base/table.tsx";
import { type Tile, Treemap } from "./treemap.tsx";
import "./usage.css";

/** The server accepts a count of this age, so asking more often would bring nothing new. */
const EVERY_MS = 30_000;
const OTHER_COLOR = "#8892a4";

const BY: Choice<UsageBy | "auto"> = {
  parameter: "by",
  title: "Group by",
  labels: { auto: "Auto", prefix: "Prefix", resource: "Resource", namespace: "Namespace" },
  initial: "auto",
};

const GROWTH: Choice<"24h" | "7d"> = {
  parameter: "since",
  title: "Growth in",
  labels: { "24h": "24 hours", "7d": "7 days" },
  initial: "24h",
};

type Row = UsageRow & Pick<Tile, "color" | "href">;

export function UsagePage({ query }: Pick<Route, "query">): VNode {
  const { prefix = "" } = query;
  const [by, growth] = [chosen(BY, query), chosen(GROWTH, query)];

  const usage = useAnswer(
    "usage",
    { prefix, by: by === "auto" ? undefined : by },
    { everyMs: EVERY_MS, backMs: PERIOD_MS[growth] },
  );
  const { data } = usage;
  const origin = useMemo(
    () => (data === undefined ? "What fills the store" : originOf(data)),
    [data],
  );
  const rows = data === undefined ? [] : rowsOf(data);
  return (
    <>
      <PageHead title="Usage" note={origin} />
      {data !== undefined && <Summary {...data} />}
      <section class="card" aria-label="Sizes">
        <header>
          <Crumbs prefix={prefix} linkOf={(above) => linkWith({ prefix: above })} />
          <Choices choice={BY} value={by} />
        </header>
        <Loaded from={usage}>
          {({ total }) =>
            rows.length === 0 ? (
              <Empty icon="usage" title="Nothing is stored here" />
            ) : (
              <>
                <Treemap tiles={rows.map(tileOf)} />
                <p class="swatches muted">
                  <span>Current versions</span>
                  {total.historyBytes !== null && (
                    <span class="hatched">History, which a compaction removes</span>
                  )}
                </p>
              </>
            )
          }
        </Loaded>
      </section>
      {data !== undefined && rows.length > 0 && (
        <Card
          title={`By ${data.by}`}
          tools={data.sinceUnixMs !== null && <Choices choice={GROWTH} value={growth} />}
        >
          <Table
            columns={columnsOf(data.total)}
            rows={rows}
            idOf={({ href, name }) => href ?? name}
          />
        </Card>
      )}
      {data !== undefined && data.largest.length > 0 && (
        <Card title="Largest values">
          <Table columns={LARGEST} rows={data.largest} idOf={({ key }) => key.text} />
        </Card>
      )}
    </>
  );
}

function originOf({ revision, ageMs }: UsageReport): string {
  return `As of ${moment(Date.now() - (ageMs ?? 0))}, revision ${count(revision)}`;
}

function Summary({ total, space, sinceUnixMs }: UsageReport): VNode {
  const { keys, liveBytes, historyBytes, grewBytes, writesPerSecond } = total;
  const share = space?.quotaBytes ? space.quotaUsedBytes / space.quotaBytes : null;
  const tone = fillTone(share ?? 0);
  return (
    <dl class="stats">
      <Stat
        title="Keys"
        note={writesPerSecond !== null && `${rough(writesPerSecond)} writes per second`}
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
          note={
            share !== null &&
            `${percent(share)} of the quota${space.fullInMs === null ? "" : `, full in ${span(space.fullInMs)}`}`
          }
        >
          {bytes(space.dbBytes)}
          {share !== null && <Meter share={share} tone={tone} />}
        </Stat>
      )}
    </dl>
  );
}

function rowsOf({ rows, other, prefix: { text: above } }: UsageReport): Row[] {
  const named = rows.map((row, at): Row => {
    const { prefix, key } = row;
    const below = prefix === null ? undefined : linkWith({ prefix: prefix.text, by: undefined });
    const href = key === null ? below : linkTo("keys", { prefix: above, key: key.text });
    return { ...row, color: colorAt(at), href };
  });
  const rest = {
    name: "Others",
    prefix: null,
    key: null,
    color: OTHER_COLOR,
    href: undefined,
  };
  return other === null ? named : [...named, { ...other, ...rest }];
}

function tileOf(row: Row): Tile {
  const { name, keys, historyBytes, color, href } = row;
  const value = sizeOf(row);
  const notes = [bytes(value), counted(keys, "key")];
  // The path above the map has the rest of the name.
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
  ];
}

const LARGEST: readonly Column<UsageReport["largest"][number]>[] = [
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
