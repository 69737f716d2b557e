/**
 * Indexes items such as events and faults by time. The rules of `doctor` use this to find what happened at about the same time,
 * and so may be cause and effect.
 */
import type { Period } from "./fault.ts";

/**
 * Searches the index. Returns the items whose periods come within `NEAR_MS` of `period`, in their original order. The result may
 * have other items too, so the caller must still compare the times.
 */
export type NearbySearch<Item> = (period: Period) => readonly Item[];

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
): NearbySearch<Item> {
  // Items are stored as their positions in `items`, so that a search can restore their order.
  const positionsBySlot = new Map<number, number[]>();
  const longItemPositions: number[] = [];
  for (const [at, item] of items.entries()) {
    const itemSlots = slotsOf(periodOfItem(item), 0);
    if (itemSlots === null) longItemPositions.push(at);
    for (const slot of itemSlots ?? []) {
      if (!positionsBySlot.has(slot)) positionsBySlot.set(slot, []);
      positionsBySlot.get(slot)?.push(at);
    }
  }
  return (period) => {
    const searchedSlots = slotsOf(period, NEAR_MS);
    if (searchedSlots === null) return items;
    const positions = searchedSlots.flatMap((slot) => positionsBySlot.get(slot) ?? []);
    return [...new Set([...longItemPositions, ...positions])]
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
