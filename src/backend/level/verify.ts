/**
 * Reads the files of a store in use, without LevelDB, and compares all their checksums. LevelDB itself does not do that: it may
 * even copy a damaged block in a compaction and write a valid checksum for it.
 */
import { open, type FileHandle } from "node:fs/promises";

import { crc32c } from "../../base/checksum.ts";
import { isManifestWhole, type LiveTable, manifestPath, readRuns, unmask } from "./manifest.ts";
import { type BlockHandle, damaged } from "./block.ts";
import { readFooter, readHandles, readPart, TRAILER_BYTES } from "./table.ts";
import { QuorateError } from "../../base/errors.ts";

/** Size of one read: less than a millisecond of work. */
const CHUNK_BYTES = 128 * 1024;
const EVERYTHING = new Uint8Array(0);

/**
 * Checks the manifest and all tables, except tables that LevelDB replaces meanwhile. Yields the size of each part after it was
 * checked, so that the caller sets the speed. Throws QuorateError "corruption" with the name of the file.
 *
 * `pause` must wait long enough for LevelDB to finish a record that it is appending to the manifest. Pass null if no process has
 * the store open. An incomplete last record is then accepted, because its writer may have crashed.
 */
export async function* verifyFiles(
  directory: string,
  pause: (() => Promise<void>) | null,
): AsyncGenerator<number, void> {
  const manifest = await manifestPath(directory);
  if (pause !== null && !(await isManifestWhole(manifest))) {
    await pause();
    if (!(await isManifestWhole(manifest))) {
      throw new QuorateError("corruption", `${manifest} is damaged: its last record is incomplete`);
    }
  }
  for (const run of await readRuns(directory)) {
    for (const table of run) yield* verifyTable(table);
  }
}

async function* verifyTable(table: LiveTable): AsyncGenerator<number, void> {
  let file: FileHandle;
  try {
    file = await open(table.path, "r");
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return;
    throw error;
  }
  try {
    const { metaindex, index } = await readFooter(file, table);
    for (const handle of [index, metaindex]) yield await verifyBlocks(file, table, [handle]);
    for (const filter of await readHandles(file, table, metaindex, EVERYTHING)) {
      yield await verifyBlocks(file, table, [filter]);
    }
    let together: BlockHandle[] = [];
    let bytes = 0;
    for (const handle of await readHandles(file, table, index, EVERYTHING)) {
      together.push(handle);
      bytes += handle.size + TRAILER_BYTES;
      if (bytes < CHUNK_BYTES) continue;
      yield await verifyBlocks(file, table, together);
      together = [];
      bytes = 0;
    }
    if (together.length > 0) yield await verifyBlocks(file, table, together);
  } finally {
    await file.close();
  }
}

/** Checks adjacent blocks, and returns their size. */
async function verifyBlocks(
  file: FileHandle,
  table: LiveTable,
  blocks: readonly BlockHandle[],
): Promise<number> {
  const from = blocks[0]?.offset ?? 0;
  const last = blocks.at(-1);
  const end = last === undefined ? from : last.offset + last.size + TRAILER_BYTES;
  if (end < from) throw damaged(table, "its blocks are not in order");
  const bytes = await readPart(file, table, from, end - from);
  for (const { offset, size } of blocks) {
    const at = offset - from;
    if (at < 0) throw damaged(table, "its blocks are not in order");
    // The CRC covers the block and the byte with its compression type.
    const crcAt = at + size + 1;
    if (unmask(bytes.readUInt32LE(crcAt)) !== crc32c(bytes.subarray(at, crcAt))) {
      throw damaged(table, `the checksum of the block at offset ${offset} does not match`);
    }
  }
  return bytes.length;
}
