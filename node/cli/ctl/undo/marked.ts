/**
 * Finds the Kubernetes objects in an undo plan that were already marked for deletion. Kubernetes would delete such an object
 * again. For a namespace, Kubernetes would also delete everything that was brought back into it.
 */
import { isMarkedForDeletion } from "../../../../src/reports/kubernetes/deletion-mark.ts";
import type { Scope } from "../../../../src/reports/past-revision.ts";
import { shownKey } from "../../../../src/reports/report.ts";
import type { Step } from "../changes/compare.ts";
import type { MarkedObjects } from "./report.ts";

const VERSIONS_MAX = 200;

export class MarkedObjectFinder {
  #count = 0;
  /** The marked object whose value was written at the lowest revision. */
  #oldest: { readonly key: Uint8Array; readonly pastRevision: number } | null = null;

  /** `pastRevision` is the revision at which the step's value was written. */
  async add({ key, value }: Step, pastRevision: number): Promise<void> {
    if (!(await isMarkedForDeletion(value))) return;
    this.#count++;
    if (pastRevision < (this.#oldest?.pastRevision ?? Number.POSITIVE_INFINITY))
      this.#oldest = { key, pastRevision };
  }

  /**
   * Reports the marked objects, or returns null if there are none. Never rejects, because an error would discard the plan. After
   * a compaction, the plan may have the only copy of the old values.
   */
  async report(scope: Scope): Promise<MarkedObjects | null> {
    if (this.#oldest === null) return null;
    const { key, pastRevision } = this.#oldest;
    const unmarkedRevision = await findUnmarked(scope, key, pastRevision).catch(() => null);
    return { count: this.#count, key: shownKey(key), unmarkedRevision };
  }
}

/**
 * Walks back through the versions of a key, and returns the last revision at which the object was not marked for deletion.
 * Returns null if the object was always marked, or after reading `VERSIONS_MAX` versions.
 */
async function findUnmarked(
  { client, signal }: Scope,
  key: Uint8Array,
  markedRevision: number,
): Promise<number | null> {
  let revision = markedRevision - 1;
  for (let versionsRead = 0; versionsRead < VERSIONS_MAX; versionsRead++) {
    const row = await client.kv.get(key, { revision, signal });
    if (row === null) return null;
    if (!(await isMarkedForDeletion(row.value))) return revision;
    revision = row.modRevision - 1;
  }
  return null;
}
