/** Reads a command line as `archive` and `transfer` do. */
import { EVERY_FLAG } from "../../src/backup/flags.ts";
import { optionsOf, scanOptions } from "../../src/backup/program.ts";

export function transferOptions(args: readonly string[]) {
  return optionsOf(EVERY_FLAG, scanOptions(args));
}
