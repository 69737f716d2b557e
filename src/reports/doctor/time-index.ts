/** Indexes items by time, to find those that happened at about the same time. */
import type { Period } from "./fault.ts";

/** Returns the items whose periods come within `NEAR_MS` of a period, in their original order. May return further items. */
export type Near<Item> = (period: Period) => readonly Item[];

/** More than any rule allows between a cause and its effect. */
const NEAR_MS = 30_000;
/** The index divides time into slots of this length, and lists an item in each slot that its period touches. */
const SLOT_MS = 60_000;
/** An item that touches more slots is returned by every search, and a search that touches more returns all items. */
const SLOTS_MAX = 30;

/** Builds the index. Three members can have recorded 30,000 events, which are too many to compare in pairs. */
export function indexByTime<Item>(
  items: readonly Item[],
  periodOfItem: (item: Item) => Period,
): Near<Item> {
  const slots = new Map<number, number[]>();
  const long: number[] = [];
  for (const [at, item] of items.entries()) {
    const own = slotsOf(periodOfItem(item), 0);
    if (own === null) long.push(at);
    for (const slot of own ?? []) {
      if (!slots.has(slot)) slots.set(slot, []);
      slots.get(slot)?.push(at);
    }
  }
  return (period) => {
    const found = slotsOf(period, NEAR_MS)?.flatMap((slot) => slots.get(slot) ?? []);
    if (found === undefined) return items;
    return [...new Set([...long, ...found])]
      .toSorted((a, b) => a - b)
      .flatMap((at) => items[at] ?? []);
  };
}

/** Returns the numbers of the time slots that the period and its margin touch; null if there are more than `SLOTS_MAX`. */
function slotsOf({ fromMs, untilMs }: Period, marginMs: number): number[] | null {
  const first = Math.floor((fromMs - marginMs) / SLOT_MS);
  const length = Math.floor((untilMs + marginMs) / SLOT_MS) - first + 1;
  return length > SLOTS_MAX ? null : Array.from({ length }, (_, at) => first + at);
}
