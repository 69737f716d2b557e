/**
 * Declares the charts of the cluster page, and computes each value from two consecutive samples. A sample has either the members'
 * vitals (counters of calls, disk, and CPU) or the cluster's overview, with the status of each member.
 */
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { span } from "../../../../src/base/time-text.ts";
import { colorAt } from "../base/colors.ts";
import { bytes, percent, rough, sum } from "../base/format.ts";
import type { Answer } from "../base/server.ts";
import { Chart, type Unit } from "./chart.tsx";
import type { Member, Overview, Pulse, Sample, Vitals } from "./pulse.ts";

/** A line breaks between two samples that are further apart than this, for example after the tab was hidden. */
const HOLE_MS = 20_000;

const RATE: Unit = { format: rough, topMin: 4 };
const ENTRIES: Unit = { format: rough, topMin: 10 };
const TIME: Unit = { format: (ms) => span(Number(ms.toPrecision(2))), topMin: 1 };
const SHARE: Unit = { format: percent, topMin: 0.1 };
const BYTES: Unit = {
  // Keeps the labels short: drops ".0", and the decimal of a number with two or more digits.
  format: (value) => bytes(value).replace(/\.0|(?<=\d\d)\.\d/, ""),
  topMin: 1024,
  steps: Array.from({ length: 44 }, (_, at) => 2 ** at),
};

/** The value of each line of a chart at one time. */
type Point = readonly (readonly [line: string, value: number | null])[];
type Report = Answer<"vitals">;
type Traffic = Vitals["traffic"];

/** The declaration of one chart. `point` computes its values from a sample and the previous one. */
interface Figure<Data> {
  readonly title: string;
  readonly unit: Unit;
  readonly point: (now: Data, before: Data | undefined) => Point;
}

const VITAL_FIGURES: readonly Figure<Report>[] = [
  {
    title: "Calls per second",
    unit: RATE,
    point: (now, before) => [
      ["Reads", rateOf("reads", now, before)],
      ["Writes", rateOf("writes", now, before)],
      ["Failed", rateOf("failedCalls", now, before)],
    ],
  },
  {
    title: "Mean call duration",
    unit: TIME,
    point: (now, before) => [
      ["Reads", meanMs(rateOf("readMicros", now, before), rateOf("reads", now, before))],
      ["Writes", meanMs(rateOf("writeMicros", now, before), rateOf("writes", now, before))],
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
    point: (now, before) =>
      pairsOf(now, before).map(([newer, older]) => [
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

const LAG = statusFigure("Lag in entries", ENTRIES, "lag");

/** The charts for etcd and older releases, which report no vitals. */
const STATUS_FIGURES: readonly Figure<Overview>[] = [
  {
    title: "Revisions per second",
    unit: RATE,
    point: (now, before) => [["Cluster", revisionRate(now, before)]],
  },
  statusFigure("Store size", BYTES, "storeBytes"),
  LAG,
];

export function Charts({ pulse: { overviews, vitals } }: { readonly pulse: Pulse }): VNode {
  const members = overviews.at(-1)?.data.members ?? [];
  const hasVitals = vitals.some(({ data }) => data.vitals.length > 0);
  return (
    <div class="charts">
      {(hasVitals ? VITAL_FIGURES : []).map((figure) => (
        <FigureChart key={figure.title} figure={figure} samples={vitals} members={members} />
      ))}
      {(hasVitals ? [LAG] : STATUS_FIGURES).map((figure) => (
        <FigureChart key={figure.title} figure={figure} samples={overviews} members={members} />
      ))}
    </div>
  );
}

export function revisionOf({ members }: Overview): number {
  return Math.max(0, ...members.map(({ status }) => status?.revision ?? 0));
}

export function revisionRate(now: Overview, before: Overview | undefined): number | null {
  if (before === undefined || revisionOf(before) === 0 || now.unixMs <= before.unixMs) return null;
  return Math.max(0, revisionOf(now) - revisionOf(before)) / ((now.unixMs - before.unixMs) / 1000);
}

function FigureChart<Data>(props: {
  readonly figure: Figure<Data>;
  readonly samples: readonly Sample<Data>[];
  readonly members: readonly Member[];
}): VNode {
  const { figure, samples, members } = props;
  const { times, lines } = useMemo(() => {
    const points = samples.flatMap(({ unixMs, data }, at) => {
      const before = samples[at - 1];
      const isJoined = before !== undefined && unixMs - before.unixMs < HOLE_MS;
      const values = new Map(figure.point(data, isJoined ? before.data : undefined));
      // After a hole, an extra point without values breaks the lines.
      const lineBreak = isJoined ? [] : [{ unixMs: unixMs - 1, values: null }];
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
  return <Chart title={figure.title} unit={figure.unit} times={times} lines={lines} />;
}

function statusFigure(title: string, unit: Unit, field: "lag" | "storeBytes"): Figure<Overview> {
  return {
    title,
    unit,
    point: ({ members }) => members.map(({ name, status }) => [name, status?.[field] ?? null]),
  };
}

/** Pairs each member's vitals with its previous ones. Leaves out a member that has restarted, since that resets its counters. */
function pairsOf(now: Report, before: Report | undefined): (readonly [Vitals, Vitals])[] {
  return now.vitals.flatMap((newer) => {
    const older = before?.vitals.find(({ memberId }) => memberId === newer.memberId);
    return older?.startedUnixMs === newer.startedUnixMs && older.unixMs < newer.unixMs
      ? [[newer, older] as const]
      : [];
  });
}

/** Returns the counter's increase per second, summed over all members, or null if no member has two samples. */
function rateOf(counter: keyof Traffic, now: Report, before: Report | undefined): number | null {
  const rates = pairsOf(now, before).map(
    ([newer, older]) =>
      ((newer.traffic[counter] - older.traffic[counter]) * 1000) / (newer.unixMs - older.unixMs),
  );
  return rates.length === 0 ? null : sum(rates);
}

function meanMs(micros: number | null, calls: number | null): number | null {
  return micros === null || calls === null || calls === 0 ? null : micros / calls / 1000;
}
