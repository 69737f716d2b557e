// @needs browser
/** The console in Chromium when something is wrong: its findings, and the way back to a lost value. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Browser, Locator, Page } from "playwright-core";
import { Client } from "../../src/client/client.ts";
import type { Diagnosis } from "../../src/reports/doctor-report.ts";
import { printable } from "../../src/reports/report.ts";
import { Cluster, commandOf } from "../support/cluster.ts";
import { run } from "../support/tools.ts";
import {
  region,
  type RunningConsole,
  shows,
  startBrowser,
  startConsole,
  withPage,
} from "./support/browser.ts";

let browser: Browser;
before(async () => (browser = await startBrowser()));
after(async () => await browser.close());

const health = (page: Page): Locator => page.getByRole("status", { name: "Health" });
const versionsOf = (page: Page): Locator => region(page, "Versions").getByRole("listitem");

describe("the console's findings", () => {
  it("come first, and a problem shows on every page", async (context) => {
    const flags = ["--quota-backend-bytes=2000000"];
    const cluster = await Cluster.start({ product: "quorate", members: 1, flags });
    context.after(async () => cluster.stop());
    await using client = new Client({ endpoints: [cluster.endpoints] });
    await using served = await startConsole(cluster.endpoints);
    await withPage(browser, `${served.url}#/keys`, async (page) => {
      await shows(region(page, "Tree"), "There are no keys");
      await assert.rejects(async () => {
        for (let at = 0; at < 100; at++) await client.kv.put(`flood/${at}`, "x".repeat(500_000));
      }, /space/);
      for (const [shortcut, title] of Object.entries({ 2: "Keys", 3: "Usage", 4: "Leases" })) {
        await page.keyboard.press(shortcut);
        await shows(page.getByRole("heading", { level: 1 }), title);
        await shows(region(page, "Top finding"), /quota|NOSPACE/);
        await shows(health(page), "Needs attention");
      }
      await page
        .getByRole("navigation", { name: "Pages" })
        .getByRole("img", { name: /finding/ })
        .waitFor();
      await region(page, "Top finding").getByRole("link").click();
      await shows(region(page, "Findings").getByRole("listitem"), /quota|NOSPACE/, "What to do");
      await shows(region(page, "Members"), "The cluster has a NOSPACE alarm.");
      assert.equal(await page.locator("main > header + *").getAttribute("aria-label"), "Findings");
    });
  });

  it("have the same count in the badge and the banner, also if some have ended", async (context) => {
    const cluster = await Cluster.start({ product: "quorate", members: 1 });
    context.after(async () => cluster.stop());
    await using served = await startConsole(cluster.endpoints);
    await withPage(browser, `${served.url}#/keys`, async (page) => {
      await page.route(/api\/findings/, async (route) => {
        const real = (await (await route.fetch()).json()) as Diagnosis;
        const findings = [true, true, false].map((isOngoing) => {
          return { ...real.findings[0], severity: "warning", isOngoing };
        });
        await route.fulfill({ json: { ...real, findings } });
      });
      await page.reload();
      await page.getByRole("img", { name: "3 findings" }).waitFor();
      await shows(region(page, "Top finding"), "See all 3 findings");
      await page.unrouteAll({ behavior: "ignoreErrors" });
    });
  });

  it("are OK only while a recent and complete check says so", async (context) => {
    const cluster = await Cluster.start({ product: "quorate", members: 1 });
    context.after(async () => cluster.stop());
    await using served = await startConsole(cluster.endpoints);
    await withPage(browser, served.url, async (page) => {
      let link: "hangs" | "works" | "fails" = "hangs";
      let notChecked: Diagnosis["notChecked"] = [];
      await page.clock.install();
      await page.route(/api\/findings/, async (route) => {
        if (link === "fails") await route.abort();
        if (link !== "works") return;
        // A busy machine gives the member findings of its own.
        const real = (await (await route.fetch()).json()) as Diagnosis;
        const findings = real.findings.filter(({ severity }) => severity === "ok");
        await route.fulfill({ json: { ...real, findings, notChecked, gaps: [] } });
      });
      const expect = async (title: string, text: string): Promise<void> => {
        await shows(health(page), title);
        await shows(region(page, "Findings"), text);
        const oks = await page.getByRole("img", { name: "ok" }).count();
        assert.equal(oks > 0, title === "Available", title);
      };
      await page.reload();
      await expect("Checking", "Findings");

      link = "works";
      await page.reload();
      await expect("Available", "Checked at");
      link = "hangs";
      await page.clock.fastForward(46_000);
      await expect("Checking", "out of date");

      link = "works";
      await page.reload();
      await expect("Available", "Checked at");
      link = "fails";
      await page.clock.fastForward(16_000);
      await expect("Not checked", "out of date");

      [link, notChecked] = ["works", [{ subject: "disk speed", reason: "m0 wrote too little" }]];
      await expect("Partly checked", "Disk speed: m0 wrote too little.");
      await page.unrouteAll({ behavior: "ignoreErrors" });
    });
  });
});

for (const product of ["quorate", "etcd"] as const) {
  describe(`the console's keys on ${product}`, () => {
    let cluster: Cluster;
    let client: Client;
    let served: RunningConsole;
    const open = async (query: string, body: (page: Page) => Promise<void>) =>
      withPage(browser, `${served.url}#/keys?${query}`, body, {
        permissions: ["clipboard-read", "clipboard-write"],
      });

    /** Copies the command of a version, and gives it to a shell. `--yes` follows the word undo. */
    async function runCommand(version: Locator): Promise<void> {
      await version.getByRole("button", { name: "Copy", exact: true }).click();
      await shows(version, "Copied");
      const line = await version.page().evaluate<string>("navigator.clipboard.readText()");
      // The command begins with a path if the console runs from the sources, but not if it runs from a build.
      const quorate = `quorate() { "\${program[@]}" "\${@:1:3}" --yes "\${@:4}"; }`;
      const script = `${quorate}; program=("$@"); ${line.replace(/^\S+/, "quorate")}`;
      const { code, stderr } = await run(["bash", "-c", script, "bash", ...commandOf("quorate")]);
      assert.equal(code, 0, `${line}\n${stderr}`);
    }

    before(async () => {
      cluster = await Cluster.start({ product, members: 1 });
      client = new Client({ endpoints: [cluster.endpoints] });
      served = await startConsole(cluster.endpoints);
    });

    after(async () => {
      await served[Symbol.asyncDispose]();
      client.close();
      await cluster.stop();
    });

    it("the tree marks the keys that have a lease, also after a change", async () => {
      const { id } = await client.leases.grant(600);
      await client.kv.put("held/first", "", { lease: id });
      await client.kv.put("held/second", "");
      await open("prefix=held/", async (page) => {
        const marked = page.getByRole("treeitem", { name: "has a lease" });
        await shows(marked, "first");
        assert.equal(await marked.count(), 1);
        await client.kv.put("held/first", "");
        await client.kv.put("held/second", "", { lease: id });
        await shows(marked, "second");
        assert.equal(await marked.count(), 1);
      });
    });

    it("large changes and changes far into a line show, and a version is loaded when it is opened", async () => {
      const routes = Array.from({ length: 300 }, (_, port) => ({ host: `h${port}`, port }));
      const line = "x".repeat(3_000);
      for (const value of [{ routes }, { routes: [] }, `${line} old`, `${line} new`])
        await client.kv.put("routes", JSON.stringify(value));
      await open("key=routes", async (page) => {
        await shows(versionsOf(page).first().locator(".removed"), /^-…x+ old"$/);
        await shows(versionsOf(page).first().locator(".added"), /^\+…x+ new"$/);
        await Promise.all([
          page.waitForRequest(/api\/version\?/),
          versionsOf(page).nth(2).getByRole("button").click(),
        ]);
        await shows(versionsOf(page).nth(2), '"host": "h0"', "more lines removed", '"routes": []');
      });
    });

    it("a search leads to a deleted key, and its commands bring back its versions", async () => {
      const key = Buffer.from("-it's $HOME `id` \\ *\n\xff", "latin1");
      const { revision } = await client.kv.put(key, "first");
      await client.kv.put("-other", "");
      await client.kv.put(key, "second");
      await client.kv.delete(key);
      await client.kv.compact(revision + 1);
      await open("", async (page) => {
        const link = page.getByRole("link", { name: "Look for a deleted key" });
        await page.getByRole("searchbox").fill("-oth");
        await shows(region(page, "Tree"), "-other", "No current key has exactly this name");
        await page.getByRole("searchbox").fill(printable(key));
        await shows(region(page, "Tree"), "No current key has this prefix");
        await link.click();
        await runCommand(versionsOf(page).filter({ hasText: "To undo this deletion" }));
        assert.equal((await client.kv.get(key))?.text, "second");

        await shows(region(page, "Value"), "second");
        await versionsOf(page).last().getByRole("button").click();
        await shows(versionsOf(page).last(), "first", "To restore this version");
        await runCommand(versionsOf(page).last());
        assert.equal((await client.kv.get(key))?.text, "first");
      });
    });
  });
}
