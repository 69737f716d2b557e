import assert from "node:assert/strict";

/**
 * Bounds a loop that waits one iteration of the event loop at a time, where `until` would poll too slowly. The returned function
 * throws after `ms`.
 */
export function deadline(ms = 60_000): () => void {
  const endMs = performance.now() + ms;
  return () => assert.ok(performance.now() < endMs, `still waiting after ${ms} ms`);
}
