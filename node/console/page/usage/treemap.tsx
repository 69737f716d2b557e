/**
 * Draws the treemap of the usage page, in which the area of each tile is the size of a prefix. Prefixes that are too small to
 * draw appear only in the table below it.
 */
import { hierarchy, treemap, treemapSquarify } from "d3-hierarchy";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { useSize } from "../base/size.ts";

const GAP_PX = 3;
/** The sizes that a label needs, in pixels. Smaller tiles have only a tooltip. */
const LABEL = { widthMin: 64, heightMin: 30, noteHeight: 19 };

export interface Tile {
  readonly name: string;
  /** Lines of text below the name. Only those that fit are shown. */
  readonly notes: readonly string[];
  readonly value: number;
  /** The part of the tile that is hatched, between 0 and 1. It stands for the history that a compaction removes. */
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
  const placed = layout.paddingInner(GAP_PX).round(true)(root).leaves();
  return (
    <div class="treemap" ref={box} role="group" aria-label="Treemap">
      {placed.map(({ data: tile, x0, x1, y0, y1 }) => {
        const [tileWidth, tileHeight] = [x1 - x0, y1 - y0];
        const isVisible = tileWidth >= 1 && tileHeight >= 1;
        if (tile === null || !isVisible) return null;
        const hasLabel = tileWidth >= LABEL.widthMin && tileHeight >= LABEL.heightMin;
        const title = `${tile.name}: ${tile.notes.join(", ")}`;
        const notes = tile.notes.slice(0, (tileHeight - LABEL.heightMin) / LABEL.noteHeight);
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
