/**
 * Declares the charts of the console's cluster page, and computes each value from two consecutive samples. A sample has either
 * the members' vitals (counters of calls, disk, and CPU) or the cluster's overview, with the status of each member.
 */
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { span } from "../../../../src/base/time-text.ts";
import { colorAt } from "../base/colors.ts";
import { bytes, percent, rough, sum } from "../base/format.ts";
import { Time, useOldMark } from "../base/parts.tsx";
import type { Answer } from "../base/server.ts";
import { Chart, type Unit } from "./chart.tsx";
import type { Member, Overview, Pulse, Sample, Vitals } from "./pulse.ts";

/** A line breaks between two samples that are further apart than this, for example after the tab was hidden. */
const SAMPLE_GAP_MS_MAX = 20_000;

const RATE: Unit = { format: rough, topMin: 4 };
const ENTRIES: Unit = { format: rough, topMin: 10 };
const TIME: Unit = { format: (ms) => span(Number(ms.toPrecision(2))), topMin: 1 };
const SHARE: Unit = { format: percent, topMin: 0.1 };
const BYTES: Unit = {
  // Keeps the labels short: drops ".0", and the decimal of a number with two or more digits.
  format: (value) => bytes(value).replace(/\.0|(?<=\d\d)\.\d/, ""),
  topMin: 1024,
  // The labels of the axis are a power of two apart, from 1 byte to 8 TiB.
  steps: Array.from({ length: 44 }, (_, at) => 2 ** at),
};

/** The value of each line of a chart at one time. */
type Point = readonly (readonly [line: string, value: number | null])[];
type VitalsReport = Answer<"vitals">;
type Traffic = Vitals["traffic"];

/** The declaration of one chart. `point` computes its values from a sample and the previous one. */
interface ChartSpec<Data> {
  readonly title: string;
  readonly unit: Unit;
  readonly point: (current: Data, previous: Data | undefined) => Point;
}

const VITAL_CHARTS: readonly ChartSpec<VitalsReport>[] = [
  {
    title: "Calls per second",
    unit: RATE,
    point: (current, previous) => [
      ["Reads", rateOf("reads", current, previous)],
      ["Writes", rateOf("writes", current, previous)],
      ["Failed", rateOf("failedCalls", current, previous)],
    ],
  },
  {
    title: "Mean call duration",
    unit: TIME,
    point: (current, previous) => [
      [
        "Reads",
        meanMs(rateOf("readMicros", current, previous), rateOf("reads", current, previous)),
      ],
      [
        "Writes",
        meanMs(rateOf("writeMicros", current, previous), rateOf("writes", current, previous)),
      ],
    ],
  },
  {
    title: "Disk write duration",
    unit: TIME,
    point: ({ vitals }) =>
      vitals.map(({ member, disk }) => [
        member,
        disk.writes === 0 ? null : disk.writeMeanMicros / 1000,
      ]),
  },
  {
    title: "CPU",
    unit: SHARE,
    point: (current, previous) =>
      pairsOf(current, previous).map(([newer, older]) => [
        newer.member,
        (newer.process.cpuMicros - older.process.cpuMicros) / (newer.unixMs - older.unixMs) / 1000,
      ]),
  },
  {
    title: "Memory",
    unit: BYTES,
    point: ({ vitals }) => vitals.map(({ member, process }) => [member, process.residentBytes]),
  },
];

const LAG_CHART = statusChart("Lag in entries", ENTRIES, "lag");

/** The charts for etcd, which reports no vitals. */
const STATUS_CHARTS: readonly ChartSpec<Overview>[] = [
  {
    title: "Revisions per second",
    unit: RATE,
    point: (current, previous) => [["Cluster", revisionRate(current, previous)]],
  },
  statusChart("Store size", BYTES, "storeBytes"),
  LAG_CHART,
];

export function Charts({ pulse: { overviews, vitals } }: { readonly pulse: Pulse }): VNode {
  const members = overviews.at(-1)?.data.members ?? [];
  const hasVitals = vitals.some(({ data }) => data.vitals.length > 0);
  const [oldest] = overviews;
  const oldMark = useOldMark();
  return (
    <section class="charts" aria-label="Live charts">
      <header>
        <h2>{oldMark ? "Charts" : "Live charts"}</h2>
        {oldMark}
        {oldest && !oldMark && (
          <span class="muted">
            Since <Time unixMs={oldest.unixMs} />
          </span>
        )}
      </header>
      {(hasVitals ? VITAL_CHARTS : []).map((spec) => (
        <SampledChart key={spec.title} spec={spec} samples={vitals} members={members} />
      ))}
      {(hasVitals ? [LAG_CHART] : STATUS_CHARTS).map((spec) => (
        <SampledChart key={spec.title} spec={spec} samples={overviews} members={members} />
      ))}
    </section>
  );
}

export function revisionOf({ members }: Overview): number {
  return Math.max(0, ...members.map(({ status }) => status?.revision ?? 0));
}

export function revisionRate(current: Overview, previous: Overview | undefined): number | null {
  if (previous === undefined || revisionOf(previous) === 0 || current.unixMs <= previous.unixMs)
    return null;
  return (
    Math.max(0, revisionOf(current) - revisionOf(previous)) /
    ((current.unixMs - previous.unixMs) / 1000)
  );
}

function SampledChart<Data>(props: {
  readonly spec: ChartSpec<Data>;
  readonly samples: readonly Sample<Data>[];
  readonly members: readonly Member[];
}): VNode {
  const { spec, samples, members } = props;
  const { times, lines } = useMemo(() => {
    const points = samples.flatMap(({ unixMs, data }, at) => {
      const previous = samples[at - 1];
      const continuesLine = previous !== undefined && unixMs - previous.unixMs < SAMPLE_GAP_MS_MAX;
      const values = new Map(spec.point(data, continuesLine ? previous.data : undefined));
      // After a gap, an extra point without values breaks the lines.
      const lineBreak = continuesLine ? [] : [{ unixMs: unixMs - 1, values: null }];
      return [...lineBreak, { unixMs, values }];
    });
    const names = new Set(points.flatMap(({ values }) => [...(values?.keys() ?? [])]));
    return {
      times: points.map(({ unixMs }) => unixMs),
      lines: [...names].map((name, at) => {
        // A member's line has the same color in every chart, and in the table of members.
        const memberIndex = members.findIndex((member) => member.name === name);
        const color = name === "Failed" ? "#e5484d" : colorAt(memberIndex < 0 ? at : memberIndex);
        return { name, color, values: points.map(({ values }) => values?.get(name) ?? null) };
      }),
    };
  }, [samples]);
  return <Chart title={spec.title} unit={spec.unit} times={times} lines={lines} />;
}

function statusChart(title: string, unit: Unit, field: "lag" | "storeBytes"): ChartSpec<Overview> {
  return {
    title,
    unit,
    point: ({ members }) => members.map(({ name, status }) => [name, status?.[field] ?? null]),
  };
}

/** Pairs each member's vitals with its previous ones. Leaves out a member that has restarted, since that resets its counters. */
function pairsOf(
  current: VitalsReport,
  previous: VitalsReport | undefined,
): (readonly [Vitals, Vitals])[] {
  return current.vitals.flatMap((newer) => {
    const older = previous?.vitals.find(({ memberId }) => memberId === newer.memberId);
    return older?.startedUnixMs === newer.startedUnixMs && older.unixMs < newer.unixMs
      ? [[newer, older] as const]
      : [];
  });
}

/** Returns the counter's increase per second, summed over all members, or null if no member has two samples. */
function rateOf(
  counter: keyof Traffic,
  current: VitalsReport,
  previous: VitalsReport | undefined,
): number | null {
  const rates = pairsOf(current, previous).map(
    ([newer, older]) =>
      ((newer.traffic[counter] - older.traffic[counter]) * 1000) / (newer.unixMs - older.unixMs),
  );
  return rates.length === 0 ? null : sum(rates);
}

function meanMs(micros: number | null, calls: number | null): number | null {
  return micros === null || calls === null || calls === 0 ? null : micros / calls / 1000;
}
