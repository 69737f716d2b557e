import type { ProcessIo } from "../src/backup/program.ts";

/** Runs a program as the whole process, and exits with the program's exit code. */
export async function runAsProcess(
  { run }: { readonly run: (args: readonly string[], io: ProcessIo) => Promise<number> },
  args: readonly string[],
): Promise<void> {
  const abort = new AbortController();
  // Only the first signal is handled: a second one ends the process as usual.
  for (const name of ["SIGINT", "SIGTERM"] as const)
    process.once(name, () => abort.abort(new Error(`received ${name}`)));
  const { stdout, stderr } = process;
  process.exit(await run(args, { stdout, stderr, signal: abort.signal }));
}
