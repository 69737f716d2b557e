/** Draws a line chart over time. The legend shows the latest values, or the values under the pointer. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import Plot from "uplot";
import "uplot/dist/uPlot.min.css";
import { clock, NONE } from "../base/format.ts";
import { useSize } from "../base/size.ts";

/** The time axis covers at least this long. */
const SPAN_MS_MIN = 30_000;
/** The distances between two time labels. uPlot has none between one and five minutes, which leaves a single label. */
const TIME_STEPS_MS = [5, 10, 15, 30, 60, 120, 180, 300, 600].map((seconds) => seconds * 1000);

export interface Line {
  readonly name: string;
  readonly color: string;
  /** One value for each of the chart's `times`. Null breaks the line. */
  readonly values: (number | null)[];
}

export interface Unit {
  readonly format: (value: number) => string;
  /** The axis reaches at least this high, so that noise does not look like a peak. */
  readonly topMin: number;
  /** The allowed distances between two labels of the axis. The default is uPlot's decimal steps. */
  readonly steps?: number[];
}

interface ChartProps {
  readonly title: string;
  readonly unit: Unit;
  readonly times: number[];
  readonly lines: readonly Line[];
}

export function Chart({ title, unit, times, lines }: ChartProps): VNode {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot>(null);
  const [width, height] = useSize(box);
  const [hoveredIndex, setHoveredIndex] = useState<number | null>(null);
  // The plot is created again only if this text changes, which means that the set of lines has changed.
  const linesKey = JSON.stringify(lines.map(({ name, color }) => [name, color]));
  useEffect(() => {
    if (box.current === null) return undefined;
    const newPlot = new Plot(
      optionsOf(box.current, unit, lines, setHoveredIndex),
      undefined,
      box.current,
    );
    plot.current = newPlot;
    return () => newPlot.destroy();
  }, [linesKey]);
  useEffect(() => plot.current?.setSize({ width, height }), [linesKey, width, height]);
  useEffect(
    () => plot.current?.setData([times, ...lines.map(({ values }) => values)]),
    [times, lines],
  );
  const hoveredMs = hoveredIndex === null ? undefined : times[hoveredIndex];
  return (
    <figure class="chart" aria-label={title}>
      <figcaption>
        <h2>{title}</h2>
        <span class="muted">{hoveredMs !== undefined && clock(hoveredMs)}</span>
      </figcaption>
      <div class="plot" ref={box} aria-hidden="true" />
      <ul class="legend">
        {lines.map(({ name, color, values }) => {
          const value = values.at(hoveredIndex ?? -1) ?? null;
          return (
            <li key={name}>
              <span class="dot" style={{ color }} />
              {name} <b>{value === null ? NONE : unit.format(value)}</b>
            </li>
          );
        })}
      </ul>
    </figure>
  );
}

function optionsOf(
  box: HTMLElement,
  { format, topMin, steps }: Unit,
  lines: readonly Line[],
  onHover: (index: number | null) => void,
): Plot.Options {
  const axis: Plot.Axis = {
    stroke: () => getComputedStyle(box).color,
    font: `11px ${getComputedStyle(box).fontFamily}`,
    ticks: { show: false },
    gap: 6,
  };
  return {
    width: box.clientWidth,
    height: box.clientHeight,
    // Times are in milliseconds; the default is seconds.
    ms: 1,
    padding: [8, 4, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    hooks: { setCursor: [({ cursor }) => onHover(cursor.idx ?? null)] },
    scales: {
      x: { range: (_, first, last) => [Math.min(first, last - SPAN_MS_MIN), last] },
      y: { range: (_, _least, most) => [0, Math.max(topMin, most * 1.15)] },
    },
    axes: [
      {
        ...axis,
        size: 22,
        space: 60,
        incrs: TIME_STEPS_MS,
        grid: { show: false },
        // A label near the right edge would be cut off, so it is left out.
        values: (plot, ticks) =>
          ticks.map((unixMs) =>
            plot.valToPos(unixMs, "x") > plot.width - 64 ? "" : clock(unixMs),
          ),
      },
      {
        ...axis,
        // The axis is as wide as its longest label, at about 6.5 pixels for each character.
        size: (_, labels: string[] | null) =>
          12 + 6.5 * Math.max(3, ...(labels ?? []).map(({ length }) => length)),
        space: 26,
        grid: { stroke: "#8892a426", width: 1 },
        values: (_, ticks) => ticks.map((value) => format(value)),
        ...(steps && { incrs: steps }),
      },
    ],
    series: [
      {},
      ...lines.map(({ color }, at) => ({
        stroke: color,
        width: 1.75,
        // Only the first line has its area filled. The appended hexadecimal digits make the color almost transparent.
        ...(at === 0 && { fill: `${color}18` }),
        points: { show: false, size: 4, fill: color, filter: lonePoints },
      })),
    ],
  };
}

/** Returns the indexes of the values that have no neighbors. These are drawn as points, because no line would show them. */
function lonePoints({ data }: Plot, series: number): number[] {
  const isKnown = Array.from(data[series] ?? [], (value) => typeof value === "number");
  return isKnown.flatMap((hasValue, at) =>
    hasValue && !isKnown[at - 1] && !isKnown[at + 1] ? at : [],
  );
}
