/** The console as a user has it: its command as a process, and its page in Chromium. */
import assert from "node:assert/strict";
import {
  type Browser,
  type BrowserContextOptions,
  chromium,
  type Locator,
  type Page,
} from "playwright-core";
import { commandOf } from "../../support/cluster.ts";
import { Running, tool, until } from "../../support/tools.ts";

const WAIT_MS = 30_000;

export async function startBrowser(): Promise<Browser> {
  // Playwright's own flags already turn off Chromium's background connections.
  return await chromium.launch({
    executablePath: tool("chromium"),
    args: ["--disable-gpu", "--disable-quic"],
  });
}

export interface RunningConsole extends AsyncDisposable {
  /** With the token. */
  readonly url: string;
}

export async function startConsole(endpoints: string, ...flags: string[]): Promise<RunningConsole> {
  const words = ["ctl", "console", `--endpoints=${endpoints}`, ...flags];
  const running = new Running([...commandOf("quorate"), ...words], { timeoutMs: 600_000 });
  const url = (): string => /http:\S+(?=\n)/.exec(running.stdout)?.[0] ?? "";
  await until("the console prints its address", WAIT_MS, () => {
    assert.equal(running.child.exitCode, null, running.stderr);
    return url() !== "";
  });
  const stop = async (): Promise<void> => {
    running.child.kill();
    await running.finished;
  };
  return { url: url(), [Symbol.asyncDispose]: stop };
}

/** Fails if the page throws, violates its Content-Security-Policy, opens a dialog, or asks another server. */
export async function withPage(
  browser: Browser,
  url: string,
  body: (page: Page) => Promise<void>,
  options: BrowserContextOptions = {},
): Promise<void> {
  await using context = await browser.newContext({ reducedMotion: "reduce", ...options });
  context.setDefaultTimeout(WAIT_MS);
  const page = await context.newPage();
  const faults: string[] = [];
  page.on("pageerror", (error) => faults.push(error.stack ?? error.message));
  page.on("dialog", (dialog) => faults.push(`dialog: ${dialog.message()}`));
  page.on("console", (message) => {
    if (message.text().includes("Content Security Policy")) faults.push(message.text());
  });
  page.on("request", (request) => {
    if (new URL(request.url()).origin !== new URL(url).origin) faults.push(request.url());
  });
  await page.goto(url);
  try {
    await body(page);
  } catch (thrown) {
    const shown = (await page.locator("body").innerText()).slice(0, 3_000);
    throw new Error(`${faults.join("\n")}\nThe page shows:\n${shown}`, { cause: thrown });
  }
  assert.deepEqual(faults, []);
}

export function region(page: Page, name: string): Locator {
  return page.getByRole("region", { name, exact: true });
}

/** Waits until an element has all of these texts. */
export async function shows(where: Locator, ...texts: (string | RegExp)[]): Promise<void> {
  await texts
    .reduce((found, hasText) => found.filter({ hasText }), where)
    .first()
    .waitFor();
}
