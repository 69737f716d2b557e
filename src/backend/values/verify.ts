/** Verifies the value files of a store in use, and distinguishes damage that has destroyed records from harmless damage. */
import { QuorateError } from "../../base/errors.ts";
import { isReadError, storageError } from "../level/errors.ts";
import { checkRecord } from "../record.ts";
import type { ValueFile } from "./file.ts";
import { type Parts, rangeOf, slicesOf } from "./rewrite.ts";

/** Like `Backend.verify`. A read error is thrown only after all other files were read. */
export async function* verifyValues(
  parts: Parts,
  onHarmless: (damage: QuorateError) => void,
): AsyncGenerator<number, void> {
  const { files } = parts;
  let unreadable: QuorateError | null = null;
  for (const file of files.all) {
    if (files.isClosing || !files.all.includes(file)) continue;
    await using _ = file.hold();
    try {
      yield* file.verify();
    } catch (error) {
      const damage = storageError(`read ${file.path}`, error);
      if (damage.code !== "corruption" && !isReadError(damage)) throw damage;
      file.isFaulty = true;
      const loss = await findLoss(parts, file);
      if (loss === null) onHarmless(damage);
      else if (isReadError(loss)) unreadable ??= loss;
      // Prefer `damage` if both errors are of the same kind, because only `damage` names the file and the offset.
      else throw loss.code === damage.code ? damage : loss;
    }
  }
  if (unreadable !== null) throw unreadable;
}

/** Reads all live records of the file. Returns the first error, or null if they are intact. */
async function findLoss(parts: Parts, file: ValueFile): Promise<QuorateError | null> {
  try {
    for await (const slice of slicesOf(parts, rangeOf([file]), false)) {
      for (const [key, value] of slice) checkRecord(key, value);
    }
    return null;
  } catch (error) {
    return QuorateError.from(error);
  }
}
