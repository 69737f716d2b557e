/**
 * Reads which members the operator has seen agree. Members on Kubernetes do not compare themselves, so only the operator knows
 * that a member that has joined is a witness (src/base/witnesses.ts).
 */
import { readFileSync } from "node:fs";

/** Names the file. It is no flag, because a Job may run an earlier release, which rejects unknown flags. */
export const WITNESSES_VARIABLE = "QUORATE_WITNESSES_FILE";

/** The `copyId` that each member had when all agreed, by member ID. Both are hexadecimal. */
export type RecordedWitnesses = Readonly<Record<string, string>>;

/** Without a readable record, a copy is still made, and only the members' own word can confirm it. */
export function readRecordedWitnesses(): RecordedWitnesses {
  try {
    const text = readFileSync(process.env[WITNESSES_VARIABLE] ?? "", "utf8");
    return { ...(JSON.parse(text) as RecordedWitnesses) };
  } catch {
    return {};
  }
}
