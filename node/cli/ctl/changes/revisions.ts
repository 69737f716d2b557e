/** Lists of revisions such as `7,9-12`, by which `apply` tells `undo --written` which writes were its own. */
import { eventsFrom, type Scope } from "../../../../src/reports/past-revision.ts";

/** In ascending order, and not empty. Each span includes both of its ends. */
export type Revisions = readonly (readonly [first: number, last: number])[];

/** A list with more spans is worth a watch to shorten it. */
const SHORT_SPANS_MAX = 4;

/** Returns null for an invalid text. */
export function parseRevisions(text: string): Revisions | null {
  const spans = text.split(",").map((span) => {
    const [, first, last = first] = /^(\d{1,16})(?:-(\d{1,16}))?$/.exec(span) ?? [];
    return [Number(first), Number(last)] as const;
  });
  // Revision 1 is that of an empty store.
  const isInOrder = spans.every(
    ([first, last], at) => first > (spans[at - 1]?.[1] ?? 1) && last >= first,
  );
  return isInOrder ? spans : null;
}

export function revisionsText(revisions: Revisions): string {
  return revisions.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join(",");
}

export function hasRevision(revisions: Revisions, revision: number): boolean {
  return revisions.some(([first, last]) => first <= revision && revision <= last);
}

/**
 * Returns spans that have the revisions `own`, and no other revision that changed the scope's range. In a busy cluster, writes to
 * other keys lie between any two transactions, and a span may cover those. Never rejects.
 */
export async function spansOf(scope: Scope, own: readonly number[]): Promise<Revisions> {
  const exact = joined(own, (last, next) => next === last + 1);
  if (exact.length <= SHORT_SPANS_MAX) return exact;
  try {
    const previousChanges = new Map<number, number>();
    let last = 0;
    for await (const { row } of eventsFrom({ ...scope, revision: own.at(-1) ?? 0 }, own[0] ?? 0)) {
      if (row.modRevision !== last) previousChanges.set(row.modRevision, last);
      last = row.modRevision;
    }
    return joined(own, (previous, next) => previousChanges.get(next) === previous);
  } catch {
    return exact;
  }
}

function joined(
  own: readonly number[],
  follows: (last: number, next: number) => boolean,
): Revisions {
  const spans: [number, number][] = [];
  for (const revision of own) {
    const span = spans.at(-1);
    if (span !== undefined && follows(span[1], revision)) span[1] = revision;
    else spans.push([revision, revision]);
  }
  return spans;
}
