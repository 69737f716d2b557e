/** Runs the commands of `archive` and `transfer` in this process, or only reads their flags. */
import { EVERY_FLAG } from "../../src/backup/flags.ts";
import { optionsOf, scanOptions, type TransferIo } from "../../src/backup/program.ts";

export function transferOptions(args: readonly string[]) {
  return optionsOf(EVERY_FLAG, scanOptions(args));
}

export async function captured(
  run: (args: readonly string[], io: TransferIo) => Promise<number>,
  args: readonly string[],
  now = Date.now,
) {
  let [printed, log] = ["", ""];
  const signal = AbortSignal.timeout(120_000);
  const print = (line: string) => (printed = line);
  const code = await run(args, { print, log: (line) => (log += `${line}\n`), signal, now });
  return { code, result: JSON.parse(printed || "{}") as Record<string, unknown>, log };
}
