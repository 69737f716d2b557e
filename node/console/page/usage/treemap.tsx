/**
 * Draws a treemap, in which the area of each rectangle is the size of a prefix. The table below it also has the prefixes that are
 * too small to draw.
 */
import { hierarchy, treemap, treemapSquarify } from "d3-hierarchy";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { useSize } from "../base/size.ts";

const GAP = 3;
/** The sizes that a label needs, in pixels. Smaller tiles have only a tooltip. */
const LABEL = { widthMin: 64, heightMin: 30, noteHeight: 19 };

export interface Tile {
  readonly name: string;
  /** Lines of text below the name. Only those that fit are shown. */
  readonly notes: readonly string[];
  readonly value: number;
  /** The part of the tile that is hatched, between 0 and 1. */
  readonly hatched: number;
  readonly color: string;
  readonly href: string | undefined;
}

export function Treemap({ tiles }: { readonly tiles: readonly Tile[] }): VNode {
  const box = useRef<HTMLDivElement>(null);
  const [width, height] = useSize(box);
  // The layout needs a tree. Its root is null, and the tiles are the children of that root.
  const root = hierarchy<Tile | null>(null, (node) => (node === null ? tiles : null)).sum(
    (tile) => tile?.value ?? 0,
  );
  const layout = treemap<Tile | null>().tile(treemapSquarify.ratio(1.2)).size([width, height]);
  const placed = layout.paddingInner(GAP).round(true)(root).leaves();
  return (
    <div class="treemap" ref={box} role="group" aria-label="Treemap">
      {placed.map(({ data: tile, x0, x1, y0, y1 }) => {
        const [wide, high] = [x1 - x0, y1 - y0];
        if (tile === null || !(wide >= 1 && high >= 1)) return null;
        const hasLabel = wide >= LABEL.widthMin && high >= LABEL.heightMin;
        const title = `${tile.name}: ${tile.notes.join(", ")}`;
        const notes = tile.notes.slice(0, (high - LABEL.heightMin) / LABEL.noteHeight);
        return (
          <a
            key={tile.href ?? tile.name}
            {...(tile.href === undefined ? { role: "img" } : { href: tile.href })}
            title={title}
            aria-label={title}
            tabIndex={hasLabel ? undefined : -1}
            style={{
              inset: `${y0}px ${width - x1}px ${height - y1}px ${x0}px`,
              "--tile": tile.color,
              "--hatched": `${tile.hatched * 100}%`,
            }}
          >
            {hasLabel && <strong>{tile.name}</strong>}
            {hasLabel && notes.map((note) => <span key={note}>{note}</span>)}
          </a>
        );
      })}
    </div>
  );
}
