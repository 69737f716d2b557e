/**
 * Stores the planned writes of `undo`, so that a compaction cannot remove their values while the user decides or the writes run.
 * Writes that do not fit into memory go to a temporary file. That file has no name, so it disappears with the process.
 */
import { randomUUID } from "node:crypto";
import { type FileHandle, open, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import type { Step } from "./compare.ts";
import { Batch } from "./write.ts";
import { CtlError, Exit, messageOf } from "../exit.ts";

const MEMORY_BYTES_MAX = 32 * 1024 * 1024;

export class Spool implements AsyncDisposable {
  /** For each batch, its serialized steps if it is in memory, or its length in bytes if it is in the file. */
  readonly #batches: (Buffer | number)[] = [];
  /** The total size of `#batches`. Once it exceeds `MEMORY_BYTES_MAX`, all further batches go to the file. */
  #serializedBytes = 0;
  #file: FileHandle | null = null;
  /** The batch that is still being filled. It is not in `#batches` yet. */
  readonly #current = new Batch();

  async add(step: Step): Promise<void> {
    const full = this.#current.add(step);
    if (full !== null) await this.#keep(full);
  }

  async *batches(): AsyncGenerator<readonly Step[], void, undefined> {
    let fileOffset = 0;
    for (const batch of this.#batches) {
      const bytes = typeof batch === "number" ? Buffer.alloc(batch) : batch;
      if (typeof batch === "number") {
        await this.#file?.read(bytes, 0, batch, fileOffset);
        fileOffset += batch;
      }
      yield deserialize(bytes) as Step[];
    }
    if (this.#current.steps.length > 0) yield this.#current.steps;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file?.close();
  }

  async #keep(steps: readonly Step[]): Promise<void> {
    const bytes = serialize(steps);
    this.#serializedBytes += bytes.length;
    if (this.#serializedBytes <= MEMORY_BYTES_MAX) {
      this.#batches.push(bytes);
      return;
    }
    try {
      if (this.#file === null) {
        const path = join(tmpdir(), `quorate-undo-${randomUUID()}`);
        this.#file = await open(path, "ax+", 0o600);
        await unlink(path);
      }
      await this.#file.appendFile(bytes);
    } catch (thrown) {
      throw new CtlError(
        Exit.error,
        `could not keep the old values in ${tmpdir()}: ${messageOf(thrown)}. Nothing was written. Set TMPDIR to a folder with more space, or undo a longer prefix at a time`,
      );
    }
    this.#batches.push(bytes.length);
  }
}
