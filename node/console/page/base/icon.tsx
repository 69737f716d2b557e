/** The console's icons. Each is an SVG path, drawn as lines on a grid of 24 by 24. */
import type { VNode } from "preact";

/** Returns the path of a circle around (x, y), as two half arcs. */
const ring = (x: number, y: number, radius: number): string =>
  `M${x - radius} ${y}a${radius} ${radius} 0 1 0 ${2 * radius} 0a${radius} ${radius} 0 1 0 ${-2 * radius} 0`;

const PATHS = {
  cluster: `${ring(12, 5.5, 2.5)}${ring(5, 18, 2.5)}${ring(19, 18, 2.5)}M10.7 7.8l-4.4 8M13.3 7.8l4.4 8M7.5 18h9`,
  keys: `${ring(8, 15.5, 4.5)}M11.3 12.3L20 3.5M16.5 7l3 3`,
  usage: "M4 4h16v16H4zM13 4v16M13 11h7M4 14h9",
  leases: "M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3",
  folder: "M3 6h6l2 2.5h10V19H3z",
  key: "M6 3.5h8l4 4v13H6zM9.5 12h5M9.5 16h5",
  chevron: "M9 6l6 6-6 6",
  search: `${ring(11, 11, 6.5)}M16 16l4.5 4.5`,
  clock: `${ring(12, 12, 8.5)}M12 7.5V12l3 2`,
  eye: `M2.5 12q3.5-6.5 9.5-6.5t9.5 6.5q-3.5 6.5-9.5 6.5T2.5 12${ring(12, 12, 2.5)}`,
  ok: `${ring(12, 12, 9)}M8 12.5l2.7 2.7L16 9.5`,
  info: `${ring(12, 12, 9)}M12 11v5M12 8v.1`,
  unknown: `${ring(12, 12, 9)}M9.5 9.7a2.5 2.5 0 1 1 3.7 2.1q-1.2.7-1.2 1.7M12 16.5v.1`,
  warning: "M12 3.5L21.5 20h-19zM12 10v4.5M12 17.2v.1",
  problem: `${ring(12, 12, 9)}M9 9l6 6M15 9l-6 6`,
  theme: `${ring(12, 12, 8.5)}M12 3.5v17M12 8h7.5M12 12h8.5M12 16h7.5`,
  close: "M6 6l12 12M18 6L6 18",
} as const;

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { readonly name: IconName }): VNode {
  return (
    <svg class={`icon icon-${name}`} viewBox="0 0 24 24" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
