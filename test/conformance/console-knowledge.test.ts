// @needs browser
/** The console in Chromium says only what it knows: nothing old as current, and nothing unknown as none. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import type { Browser, Locator, Page } from "playwright-core";
import { hex16 } from "../../src/base/hex.ts";
import { Client, op } from "../../src/client/client.ts";
import { diagnose } from "../../src/reports/doctor.ts";
import { readEvents } from "../../src/reports/events.ts";
import { Cluster, commandOf, restoreFlags } from "../support/cluster.ts";
import { PATIENT } from "../support/patient.ts";
import { run, until } from "../support/tools.ts";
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
const button = (where: Page | Locator, name: string): Locator =>
  where.getByRole("button", { name, exact: true });
const goTo = async (page: Page, fragment: string) =>
  page.evaluate(`location.hash = "/${fragment}"`);

async function lacks(where: Locator, text: string | RegExp): Promise<void> {
  await where.filter({ hasNotText: text }).waitFor();
}

async function quorate(...words: string[]): Promise<void> {
  const { code, stderr } = await run([...commandOf("quorate"), ...words]);
  assert.equal(code, 0, stderr);
}

/** Starts one member and its console for the tests of a suite. */
function oneMember(...flags: string[]) {
  const scene = {} as { cluster: Cluster; client: Client; served: RunningConsole };
  before(async () => {
    scene.cluster = await Cluster.start({ product: "quorate", members: 1, flags });
    scene.client = new Client({ endpoints: [scene.cluster.endpoints], ...PATIENT });
    scene.served = await startConsole(scene.cluster.endpoints);
  });
  after(async () => {
    await scene.served[Symbol.asyncDispose]();
    scene.client.close();
    await scene.cluster.stop();
  });
  const open = async (fragment: string, body: (page: Page) => Promise<void>) =>
    withPage(browser, `${scene.served.url}#/${fragment}`, body, {
      permissions: ["clipboard-read", "clipboard-write"],
    });
  return { scene, open };
}

describe("what the console knows", { concurrency: 2 }, () => {
  describe("about keys and leases", { concurrency: 1 }, () => {
    const { scene, open } = oneMember("--bcrypt-cost=4");

    it("a new, idle cluster is green", async () => {
      await open("cluster", async (page) => {
        await shows(region(page, "Findings"), "wrote too little");
        await shows(health(page), "Available");
      });
    });

    it("live changes admit a pause, and outlast a look at a key", async () => {
      const { kv } = scene.client;
      await open("keys?prefix=live/", async (page) => {
        const changes = region(page, "Live changes");
        await shows(changes, "No changes yet");
        await button(changes, "Pause").click();
        await shows(changes, "out of date");
        await kv.put("live/missed", "");
        await button(changes, "Resume").click();
        await shows(changes, "while this page was not watching are missing");
        await lacks(changes, "No changes yet");
        await kv.put("live/seen", "");
        await changes.getByRole("link", { name: "live/seen" }).click();
        await shows(region(page, "Value"), "live/seen");
        await kv.put("live/meanwhile", "");
        await page.goBack();
        await shows(changes, "live/seen", "live/meanwhile");
      });
    });

    it("a deleted key's versions include a put and a deletion between two polls", async () => {
      const { kv } = scene.client;
      await kv.put("brief", "first");
      await kv.delete("brief");
      await open("keys?key=brief", async (page) => {
        const versions = region(page, "Versions").getByRole("listitem");
        await versions.nth(1).waitFor();
        await page.waitForResponse(/api\/value/);
        const { revision } = await kv.put("brief", "second");
        await kv.delete("brief");
        await versions.nth(3).waitFor();
        await shows(versions.first(), `--revision=${revision} `);
      });
    });

    it("text is shown as text, and any value is copied and downloaded exactly", async () => {
      const persian = "می\u200cخواهم";
      const cases = [
        [String.raw`C:\Users\me\x41`, String.raw`C:\Users\me\x41`],
        [persian, persian],
        ["one\r\ntwo\r\n", "The lines end with CR LF"],
        ["\ufeff<script>alert(1)</script>\u202e", "<script>alert(1)</script>⟨U+202E⟩"],
        [`${"x".repeat(1_100_000)}end`, "Only the beginning"],
        [randomBytes(1_000).fill(0xff, 0, 1), "Binary"],
      ] as const;
      await open("keys", async (page) => {
        for (const [at, [value, text]] of cases.entries()) {
          await scene.client.kv.put(`exact/${at}.html`, value);
          await goTo(page, `keys?key=exact/${at}.html`);
          const card = region(page, "Value");
          await shows(card, `exact/${at}.html`, "Size");
          assert.ok((await card.textContent())?.includes(text), text);
          await button(card, "Copy the value").click();
          await shows(card.getByRole("status"), "Copied");
          const copied = await page.evaluate("navigator.clipboard.readText()");
          assert.ok(
            copied === (typeof value === "string" ? value : value.toString("base64")),
            text,
          );
          const [download] = await Promise.all([
            page.waitForEvent("download"),
            button(card, "Download").click(),
          ]);
          assert.ok(readFileSync(await download.path()).equals(Buffer.from(value)), text);
        }
      });
    });

    it("the command for a key whose lease has ended brings it back", async () => {
      const { client } = scene;
      const { id } = await client.leases.grant(600);
      await client.kv.put("leased", "value", { lease: id });
      await client.leases.revoke(id);
      await open("keys?key=leased", async (page) => {
        const line = await region(page, "Versions").locator(".command code").textContent();
        await quorate(...(line ?? "").split(" ").slice(1), "--yes");
        assert.equal((await client.kv.get("leased"))?.text, "value");
        await shows(region(page, "Versions"), "never expires");
      });
    });

    it("a key's link finds its lease beyond the first page, and a lock names its lease", async () => {
      const { client } = scene;
      await Promise.all(Array.from({ length: 602 }, async () => client.leases.grant(600)));
      const { id } = await client.leases.grant(600);
      await client.kv.put(`jobs/${id.toString(16)}`, "", { lease: id });
      await open(`keys?key=jobs/${id.toString(16)}`, async (page) => {
        await region(page, "Value")
          .getByRole("link", { name: hex16(id) })
          .click();
        await shows(region(page, "Leases").getByRole("row"), hex16(id), "of 10 min");
        await goTo(page, "leases?view=locks");
        await shows(region(page, "Locks and elections").getByRole("row"), "jobs", hex16(id));
        await page.getByRole("searchbox").fill("other");
        await shows(region(page, "Locks and elections"), "No lock has this prefix");
      });
    });

    it("the tree scrolls to a linked key, pages both ways with the focus, and a search keeps the way back", async () => {
      for (let from = 1_000; from < 2_100; from += 100) {
        const puts = Array.from({ length: 100 }, (_, at) => op.put(`many/${from + at}`, ""));
        await scene.client.kv
          .txn()
          .do(...puts)
          .commit();
      }
      await open("keys?prefix=many/&key=many/1090", async (page) => {
        await until("the tree scrolls", 30_000, async () =>
          page.getByRole("tree").evaluate((tree) => tree.scrollTop > 0),
        );
        const next = async (): Promise<string> => {
          const old = await page.getByRole("treeitem").first().innerText();
          await page.getByRole("treeitem", { name: "Next page" }).press("Enter");
          await lacks(page.getByRole("treeitem").first(), old);
          await page.locator("[role=tree]:focus").waitFor();
          return page.url();
        };
        const second = await next();
        await next();
        await page.getByRole("link", { name: "Previous page" }).click();
        await page.waitForURL(second);
        await page.getByRole("searchbox").fill("live/");
        await shows(region(page, "Tree"), "seen");
        await page.goBack();
        await shows(region(page, "Value"), "many/1090");
      });
    });

    it("an old address logs no tab out, and a tab without its server asks for the new address", async () => {
      await using served = await startConsole(scene.cluster.endpoints);
      await withPage(browser, served.url, async (page) => {
        await shows(region(page, "Members"), "m0");
        const other = await page.context().newPage();
        await other.goto(served.url.replace(/token=.*/, "token=old"));
        await lacks(health(other), "Connecting");
        await other.close();
        await page.reload();
        await shows(region(page, "Members"), "m0");
        await served[Symbol.asyncDispose]();
        await shows(region(page, "Members"), "open the new address");
      });
    });

    it("after a restore, a revision that recurs has its new value, and live changes admit the outage", async () => {
      const { cluster, client } = scene;
      const member = cluster.member(0);
      const snapshot = `${member.dataDir}.db`;
      await quorate("ctl", `--endpoints=${cluster.endpoints}`, "snapshot", "save", snapshot);
      const { revision } = await client.kv.put("restored", "before");
      await open("keys?key=restored", async (page) => {
        await shows(region(page, "Value"), "before");
        await page.getByRole("link", { name: "Close" }).click();
        const changes = region(page, "Live changes");
        await changes.getByText("watching", { exact: true }).waitFor();
        await member.stop("SIGTERM");
        await changes.getByText("watching", { exact: true }).waitFor({ state: "hidden" });
        rmSync(member.dataDir, { recursive: true });
        await quorate("snapshot", "restore", snapshot, "--keep-revision", ...restoreFlags(member));
        await cluster.bounce(member);
        assert.equal((await client.kv.put("restored", "after")).revision, revision);
        await shows(changes, "while this page was not watching");
        await page.goBack();
        await shows(region(page, "Value"), "after");
      });
    });

    it("a restricted user sees what is denied as denied, and causes no failed call", async () => {
      const { cluster, client } = scene;
      for (const name of ["root", "reader"]) {
        await client.auth.addUser(name, "password");
        await client.auth.addRole(name);
        await client.auth.grantRole(name, name);
      }
      await client.auth.grantPermission("reader", "read", { prefix: "live/" });
      await client.auth.enable();
      await using served = await startConsole(cluster.endpoints, "--user=reader:password");
      await withPage(browser, `${served.url}#/keys`, async (page) => {
        await shows(region(page, "Tree"), "at least 3 keys");
        await shows(region(page, "Live changes"), "Permission denied");
        await goTo(page, "keys?prefix=many/");
        await shows(region(page, "Tree"), "may not read");
        await lacks(region(page, "Tree"), /0 keys|No current key/);
        await goTo(page, "leases?view=locks");
        await shows(region(page, "Locks and elections"), "Not known", "no permission");
        await goTo(page, "usage");
        await shows(region(page, "By prefix"), "live/");
        await shows(health(page), "Available");
      });
      const user = { name: "root", password: "password" };
      await using root = new Client({ endpoints: [cluster.endpoints], user, ...PATIENT });
      const { events } = await readEvents(root, { kinds: ["failedCalls"] });
      assert.deepEqual(
        events.filter(({ cause }) => cause === "permissionDenied"),
        [],
      );
    });
  });

  describe("about a full store", { concurrency: 1 }, () => {
    const { scene, open } = oneMember(`--quota-backend-bytes=${16 << 20}`);
    const quotaFinding = async () =>
      (await diagnose(scene.client, { sinceUnixMs: 0 })).findings.find(
        ({ kind }) => kind === "quota",
      );

    it("the sizes on an open Usage page match the alarm, and rates name their period", async () => {
      await scene.client.kv.put("small/key", "");
      await open("usage", async (page) => {
        await shows(page.getByRole("main"), "% of the quota");
        await assert.rejects(async () => {
          for (let at = 0; at < 100; at++)
            await scene.client.kv.put(`fill/${at}`, randomBytes(300_000));
        }, /space/);
        await shows(region(page, "Top finding"), "NOSPACE");
        const stats = page.locator(".stats");
        // The next regular count would come only after 30 seconds.
        await stats.filter({ hasText: /9\d% of the quota/ }).waitFor({ timeout: 15_000 });
        await shows(stats, "writes per second in the last");
        await lacks(page.getByRole("main"), /reaches its quota|full in/);
      });
    });

    it("small puts that only the alarm rejects are counted as rejected, and not as stored", async () => {
      for (let at = 0; at < 5; at++)
        await assert.rejects(scene.client.kv.put("late/key", "v"), /space/);
      await open("usage", async (page) => {
        const rows = region(page, "Clients that write most").getByRole("row");
        await shows(rows, "late/", "100%");
        await rows
          .filter({ hasText: "late/" })
          .getByRole("cell", { name: "0 B", exact: true })
          .waitFor();
      });
    });

    it("the doctor names who filled the store, and the step that helps at each stage of the cleanup", async () => {
      const { kv } = scene.client;
      const full = await quotaFinding();
      assert.match(
        full?.cause ?? "",
        /In the last .* writer under fill\/ is 127\.0\.0\.1.*, with 15\.\d MiB\./,
      );
      assert.match(full?.remedy ?? "", /^Delete .* raise --quota-backend-bytes/);
      const { revision } = await kv.delete({ prefix: "fill/" });
      assert.match((await quotaFinding())?.remedy ?? "", /^Compact/);
      await kv.compact(revision, { physical: true });
      await until(
        "only the alarm is left",
        30_000,
        async () => {
          const finding = await quotaFinding();
          return (
            /alarm disarm/.test(finding?.remedy ?? "") &&
            !/small\/|late\//.test(finding?.cause ?? "")
          );
        },
        500,
      );
    });

    it("when no member answers, the figures are old, and the finding is not", async () => {
      await open("cluster", async (page) => {
        await shows(page.getByRole("heading"), "Live charts");
        await scene.cluster.member(0).stop("SIGKILL");
        await shows(page.locator(".stat"), "Leader", "Out of date");
        await lacks(region(page, "Live charts"), "Live charts");
        await shows(region(page, "Findings"), "No member answers");
        await lacks(region(page, "Findings"), /out of date|login/);
      });
    });
  });
});
