/** Runs the programs that `npm run deploy`, `undeploy`, `release` and `tarball` need. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";

/** The root of the checkout, in which all programs run. */
export const ROOT: string = join(import.meta.dirname, "../..");
const OUTPUT_BYTES_MAX = 256 * 2 ** 20;

/** An expected failure. Its message says what to do, and is printed without a stack trace. */
export class Failure extends Error {}

/** Resolves `--output` against the user's directory, since npm runs scripts in the root of the package. */
export function outputFolder(given: string | undefined): string {
  return resolve(process.env["INIT_CWD"] ?? "", given ?? join(ROOT, "release"));
}

export type Command = readonly [program: string, ...args: string[]];

export function isInstalled(program: string): boolean {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  return folders.some((folder) => existsSync(join(folder, program)));
}

export function requireProgram(program: string, advice: string): void {
  if (!isInstalled(program)) throw new Failure(`${program} is not on PATH. ${advice}`);
}

/** Runs a program, and returns its output. */
export function capture([program, ...args]: Command, input = ""): string {
  const options = { cwd: ROOT, input, encoding: "utf8", maxBuffer: OUTPUT_BYTES_MAX } as const;
  const { status, stdout, stderr, error } = spawnSync(program, args, options);
  if (status === 0) return stdout;
  const cause = stderr || error?.message || `exit code ${status}`;
  throw new Failure(`\`${toShellText([program, ...args])}\` failed: ${cause.trim()}`);
}

/** Prints the command, and runs it with its output on the terminal. */
export function runVisibly(command: Command, advice: string): void {
  const [program, ...args] = command;
  say(`$ ${toShellText(command)}`);
  const { status, error } = spawnSync(program, args, { cwd: ROOT, stdio: "inherit" });
  if (status !== 0) throw new Failure(`${error?.message ?? `${program} failed`}. ${advice}`);
}

/** Returns the command as a user would type it, quoted for a shell. */
export function toShellText(command: Command): string {
  return command
    .map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`))
    .join(" ");
}

export function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Calls `use` with a folder that only this user can read, and deletes it afterwards. */
export function withFolder<T>(use: (folder: string) => T): T {
  const folder = mkdtempSync(join(tmpdir(), "quorate-"));
  // Ignoring SIGINT makes Ctrl-C end only the child program. Its failure then leads to the deletion of the folder.
  const ignore = (): void => {};
  process.on("SIGINT", ignore);
  try {
    return use(folder);
  } finally {
    process.off("SIGINT", ignore);
    rmSync(folder, { recursive: true, force: true });
  }
}
