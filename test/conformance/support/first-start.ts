/** Starts a server once, in an empty folder and with a loopback of its own, to see whether it serves. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CONFIG_FILE, type EdgeSetting } from "../../support/edge-settings.ts";
import { Running, until } from "../../support/tools.ts";

export interface FirstStart {
  readonly serves: boolean;
  readonly output: string;
}

const READY = "ready to serve client requests";
/** etcd goes on running after this message, but never serves. */
const STUCK = /failed to publish local member.*request is too large/;
const START_MS_MAX = 90_000;
const ALONE = [
  "unshare",
  "--map-root-user",
  "--net",
  "sh",
  "-c",
  'ip link set lo up && exec "$@"',
  "-",
];

export async function firstStart(
  server: readonly string[],
  { args, environment, file, title }: Pick<EdgeSetting, "args" | "environment" | "file" | "title">,
): Promise<FirstStart> {
  const folder = mkdtempSync(join(tmpdir(), "first-start-"));
  writeFileSync(join(folder, CONFIG_FILE), file);
  const running = new Running([...ALONE, ...server, ...args], {
    cwd: folder,
    env: environment,
    timeoutMs: 2 * START_MS_MAX,
  });
  let hasEnded = false;
  const finished = running.finished.then(() => (hasEnded = true));
  // --log-outputs may name a file.
  const output = (): string =>
    readdirSync(folder, { withFileTypes: true })
      .filter((entry) => entry.isFile())
      .reduce((text, { name }) => text + readFileSync(join(folder, name), "utf8"), running.stderr);
  try {
    const isDecided = (text: string): boolean => text.includes(READY) || STUCK.test(text);
    await until(title, START_MS_MAX, () => hasEnded || isDecided(output()));
    return { serves: !hasEnded && output().includes(READY), output: output() };
  } finally {
    running.child.kill("SIGKILL");
    await finished;
    rmSync(folder, { recursive: true, force: true });
  }
}
