/** The program of a simulated archiver is the shipped one: `quorate-operator archive`. */
import { main as runArchive } from "../../../../src/backup/archive/main.ts";
import { setVerifying } from "../../../../src/base/assert.ts";

export async function main(args: readonly string[]): Promise<void> {
  setVerifying(true);
  await runArchive(args);
}
