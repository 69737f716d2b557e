/**
 * Saves the values that `undo` could not write in a file that `load` can read. The next compaction may remove the only other copy
 * of those values.
 */
import { appendFile, mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { toKeyLine } from "../../base/key-lines.ts";
import type { Step } from "../changes/compare.ts";
import { keysText } from "../changes/report.ts";
import { messageOf } from "../exit.ts";

export class Leftovers {
  #path: string | null = null;
  #count = 0;
  #problem: string | null = null;

  /** The path of the file. Null if no value was added, or if not all added values could be saved. */
  get path(): string | null {
    return this.#problem === null ? this.#path : null;
  }

  /** A message for the user about where the values are, or why they could not be saved. Null if no value was added. */
  get note(): string | null {
    const where = this.#path ?? tmpdir();
    if (this.#problem !== null)
      return `Could not save the unwritten values in ${where}: ${this.#problem}`;
    if (this.#path === null) return null;
    return `In case the revision is compacted, ${where} has the ${keysText(this.#count)} not written, for 'quorate ctl load'. Delete the file when you no longer need it.`;
  }

  /** Appends the values of these planned writes to the file. Never rejects, so that it cannot hide the error of the writes. */
  async add(steps: readonly Step[]): Promise<void> {
    const puts = steps.filter(({ action }) => action !== "delete");
    if (puts.length === 0 || this.#problem !== null) return;
    try {
      this.#path ??= join(await mkdtemp(join(tmpdir(), "quorate-undo-")), "keys.jsonl");
      const lines = puts.map(({ key, value, lease }) => toKeyLine(key, value, lease !== 0n));
      await appendFile(this.#path, lines.join(""), { mode: 0o600 });
      this.#count += puts.length;
    } catch (thrown) {
      this.#problem = messageOf(thrown);
    }
  }
}
