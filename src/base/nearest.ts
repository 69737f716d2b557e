/** Finds the known word that is most similar to a mistyped one. */

/** The candidate with the smallest edit distance to `word`; empty if there are no candidates. */
export function nearest(word: string, candidates: Iterable<string>): string {
  let best = "";
  let bestDistance = Number.POSITIVE_INFINITY;
  for (const candidate of candidates) {
    const distance = editDistance(word, candidate);
    if (distance < bestDistance) [best, bestDistance] = [candidate, distance];
  }
  return best;
}

/** Returns the name that `word` is probably a typo of, or null if no name is close. */
export function suggestName(word: string, names: readonly string[]): string | null {
  const sortLetters = (text: string): string => text.split("").toSorted().join("");
  // A name with the same letters in another order is a match, whatever its edit distance.
  const anagram = names.find((name) => sortLetters(name) === sortLetters(word));
  const name = anagram ?? nearest(word, names);
  // Any other name may differ by one edit for every three of its letters, and a shorter name by one edit.
  const isClose = editDistance(word, name) <= Math.max(1, Math.floor(name.length / 3));
  return name !== "" && (anagram !== undefined || isClose) ? name : null;
}

/** Levenshtein distance, computed row by row. */
export function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const substitution = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min(substitution, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}
