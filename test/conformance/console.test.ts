// @needs browser
/** The console's pages in Chromium, on real members. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Browser, BrowserContextOptions, Locator, Page } from "playwright-core";
import { encodeKeyValue } from "../../src/api/gen/mvcc.ts";
import { QUORATE_VERSION } from "../../src/base/version.ts";
import { Client } from "../../src/client/client.ts";
import type { UsageReport } from "../../src/reports/usage-report.ts";
import { awaitLeader } from "../support/members.ts";
import { Cluster } from "../support/cluster.ts";
import {
  region,
  type RunningConsole,
  shows,
  startBrowser,
  startConsole,
  withPage,
} from "./support/browser.ts";
import { PATIENT } from "../support/patient.ts";

const HTML = `<img src=x onerror="alert(1)"><script>alert(2)</script>`;
const HTML_NAME = `<img src=x onerror="alert(3)">`;
const BINARY_KEY = Buffer.from("odd/\x00\xff\x1b&#%+ \\", "latin1");
const BINARY_TEXT = String.raw`odd/\x00\xff\x1b&#%+ \\`;
const LONG_KEY = `odd/${"long".repeat(100)}`;

let browser: Browser;
before(async () => (browser = await startBrowser()));
after(async () => await browser.close());

const item = (page: Page, name: string): Locator =>
  page.getByRole("treeitem").filter({ hasText: name });
const row = (page: Page, card: string): Locator => region(page, card).getByRole("row");
const health = (page: Page): Locator => page.getByRole("status", { name: "Health" });
const markupIn = async (page: Page): Promise<number> =>
  page.locator("#app img, #app script").count();

/** Adds up all versions until `revision`, without the code that counts them for the page. */
async function shareOfBytes(client: Client, prefix: string, revision: number): Promise<number> {
  let [part, whole] = [0, 0];
  for await (const { events, nextRevision } of client.watch({ prefix: "" }, { fromRevision: 1 })) {
    for (const { row } of events.filter((event) => event.row.modRevision <= revision)) {
      const bytes = encodeKeyValue(row).length;
      whole += bytes;
      if (row.keyText.startsWith(prefix)) part += bytes;
    }
    if (nextRevision > revision) break;
  }
  return part / whole;
}

describe("the console", { concurrency: 2 }, () => {
  describe("of three members", { concurrency: 1 }, () => {
    let cluster: Cluster;
    let client: Client;
    let served: RunningConsole;
    const open = async (
      fragment: string,
      body: (page: Page) => Promise<void>,
      options?: BrowserContextOptions,
    ) => withPage(browser, `${served.url}#/${fragment}`, body, options);

    before(async () => {
      cluster = await Cluster.start({ product: "quorate", members: 3 });
      client = new Client({ endpoints: cluster.endpoints.split(","), ...PATIENT });
      await client.kv.put("app/config", JSON.stringify({ replicas: 3, image: "web" }));
      await client.kv.put("app/config", JSON.stringify({ replicas: 5, image: "web" }));
      await client.kv.put("app/files/large", "x".repeat(300_000));
      await client.kv.put(BINARY_KEY, Buffer.from([0xde, 0xad, 0xbe, 0xef, 0]));
      await client.kv.put(LONG_KEY, "word".repeat(500));
      await client.kv.put(`odd/${HTML_NAME}`, "<b>before</b>");
      await client.kv.put(`odd/${HTML_NAME}`, HTML);
      served = await startConsole(cluster.endpoints);
    });

    after(async () => {
      await served[Symbol.asyncDispose]();
      client.close();
      await cluster.stop();
    });

    it("the keyboard leads to a key with its value and its diff, and the link leads there again", async () => {
      await open("cluster", async (page) => {
        await shows(page.getByRole("main"), "3 of 3 members");
        assert.doesNotMatch(page.url(), /token/);
        await page.keyboard.press("2");
        await item(page, "app/").waitFor();
        await page.getByRole("tree").press("ArrowDown");
        await page.keyboard.press("ArrowRight");
        await item(page, "config").waitFor();
        await page.keyboard.press("ArrowDown");
        await page.keyboard.press("Enter");
        await shows(region(page, "Value"), "app/config", /"replicas": ?5/);
        await page.reload();
        await shows(page.getByRole("treeitem", { selected: true }), "config");
        await shows(region(page, "Versions").locator(".removed"), /"replicas": ?3/);
        await shows(region(page, "Versions").locator(".added"), /"replicas": ?5/);

        await client.kv.delete("app/config");
        await shows(region(page, "Value"), "does not exist");
        await shows(region(page, "Versions"), "deleted", "changed", "created");

        await page.keyboard.press("/");
        await page.keyboard.type("app/files/x1");
        await shows(region(page, "Tree"), "No current key has this prefix");
        assert.equal(new URL(page.url()).hash, "#/keys?prefix=app/files/x1");
      });
    });

    it("each member has its release, and only the events, below the charts, offer a period", async () => {
      const openedMs = Date.now();
      await open("cluster", async (page) => {
        for (const { name } of cluster.members)
          await shows(row(page, "Members"), name, QUORATE_VERSION);
        const periods = page.getByRole("navigation", { name: "Period" });
        const charts = region(page, "Live charts");
        const [choice, box] = [await periods.boundingBox(), await charts.boundingBox()];
        assert.ok(choice && box && choice.y > box.y + box.height);
        await periods.getByText("7 days").click();
        await shows(region(page, "Findings"), "Last 7 days");
        const since = await charts.locator("time").getAttribute("datetime");
        assert.ok(Date.parse(since ?? "") >= openedMs, `the charts begin at ${since}`);
      });
    });

    it("binary keys survive a link, and HTML in keys and values stays text", async () => {
      await open("keys?prefix=odd/", async (page) => {
        await item(page, String.raw`\x00\xff`).click();
        await page.reload();
        await shows(region(page, "Value"), BINARY_TEXT, "Binary", /de ?ad ?be ?ef|\\xde/);
        await item(page, HTML_NAME).click();
        await shows(region(page, "Value"), HTML_NAME, HTML);
        await shows(region(page, "Versions"), "-<b>before</b>", `+${HTML}`);
        assert.equal(await markupIn(page), 0);

        await page.keyboard.press("3");
        await row(page, "By prefix").getByRole("link", { name: "odd/" }).click();
        await shows(row(page, "By prefix"), HTML_NAME);
        assert.equal(await markupIn(page), 0);
        await row(page, "By prefix").getByRole("link", { name: BINARY_TEXT }).click();
        await shows(region(page, "Value"), BINARY_TEXT, "Binary");
      });
    });

    it("live changes appear, only the latest are kept, and a hidden tab asks for nothing", async () => {
      await open("keys?prefix=live/", async (page) => {
        const changes = region(page, "Live changes");
        await shows(changes, "watching", "No changes yet");
        await Promise.all(
          Array.from({ length: 250 }, async (_, at) => client.kv.put(`live/${at}`, "")),
        );
        await client.kv.put(`live/${HTML_NAME}`, "");
        await shows(changes.getByRole("listitem").first(), "created", HTML_NAME);
        await shows(changes, "The latest 100 of 251 changes");
        assert.equal(await changes.getByRole("listitem").count(), 100);
        assert.equal(await markupIn(page), 0);

        // Headless Chromium hides no tab by itself.
        const setHidden = async (value: boolean): Promise<unknown> =>
          page.evaluate(`Object.defineProperty(document, "hidden", { value: ${value}, configurable: true });
          document.dispatchEvent(new Event("visibilitychange"))`);
        await Promise.all([
          page.waitForEvent("requestfailed", (sent) => sent.url().includes("changes")),
          setHidden(true),
        ]);
        await assert.rejects(page.waitForRequest(/api/, { timeout: 3_500 }), /Timeout/);
        await setHidden(false);
        await shows(changes, "while this page was not watching");
      });
    });

    it("the treemap gives each prefix its share, and leads down to a key", async () => {
      await open("leases", async (page) => {
        const [response] = await Promise.all([
          page.waitForResponse(/api\/usage\?/),
          page.getByRole("navigation", { name: "Pages" }).getByText("Usage").click(),
        ]);
        const { revision } = (await response.json()) as UsageReport;
        const wanted = await shareOfBytes(client, "app/", revision);
        const map = page.getByRole("group", { name: "Treemap" });
        const tile = map.getByRole("link", { name: /^app\// });
        const [part, whole] = [await tile.boundingBox(), await map.boundingBox()];
        assert.ok(part && whole);
        const share = (part.width * part.height) / (whole.width * whole.height);
        // Both sides are rounded to whole pixels, and the gap takes a little of the width.
        const tolerance = 1 / whole.width + 0.5 / whole.height;
        assert.ok(wanted < 1 - tolerance, "the other prefixes are large enough to be seen");
        assert.ok(Math.abs(share - wanted) < tolerance, `app/ has ${share}, not ${wanted}`);
        await tile.click();
        await map.getByRole("link", { name: /^files\// }).click();
        await shows(row(page, "By prefix"), "app/files/large", "100%", "293.0 KiB");
        await map.getByRole("link", { name: /^large/ }).click();
        await shows(region(page, "Value"), "app/files/large");
        await page.goBack();
        await page.getByRole("link", { name: "All keys" }).click();
        await shows(row(page, "By prefix"), "odd/");
      });
    });

    it("leases, locks and watchers name their clients, and an ended lease says why", async () => {
      const lease = await client.leases.grant(600);
      await client.kv.put(`owner/${HTML_NAME}`, "me", { lease: lease.id });
      await using watch = client.watch({ prefix: BINARY_KEY });
      await watch.started;
      const lock = await client.lock("jobs/nightly");
      const waiting = client.lock("jobs/nightly");
      await open("leases", async (page) => {
        const view = async (name: string) =>
          page.getByRole("navigation", { name: "View" }).getByText(name).click();
        await shows(row(page, "Leases"), lease.id.toString(16), HTML_NAME, "of 10 min");
        await view("Locks");
        await shows(row(page, "Locks and elections"), "jobs/nightly", "127.0.0.1:", "1 client");
        await view("Watchers");
        await shows(row(page, "Watchers"), BINARY_TEXT, "127.0.0.1:");
        await client.leases.revoke(lease.id);
        await view("Ended");
        await shows(row(page, "Ended leases"), lease.id.toString(16), "revoked", HTML_NAME);
        assert.equal(await markupIn(page), 0);
      });
      await lock.unlock();
      await (await waiting).unlock();
    });

    it("no page is wider than a phone, and the chosen theme outlasts a reload", async () => {
      const phone = { viewport: { width: 390, height: 800 }, colorScheme: "dark" } as const;
      const views = {
        cluster: "m2",
        "keys?prefix=odd/": "longlong",
        [`keys?key=${LONG_KEY}`]: "wordword",
        "usage?prefix=odd/": "Largest values",
        "leases?view=ended": "revoked",
      };
      const body = async (page: Page): Promise<void> => {
        for (const [fragment, text] of Object.entries(views)) {
          await page.evaluate(`location.hash = "/${fragment}"`);
          await shows(page.getByRole("main"), text);
          assert.equal(await page.evaluate("document.documentElement.scrollWidth"), 390, fragment);
        }
        const background = async () =>
          page.evaluate("getComputedStyle(document.documentElement).backgroundColor");
        const dark = await background();
        await page.getByRole("button", { name: "Theme: system" }).click();
        await page.reload();
        await page.getByRole("button", { name: "Theme: light" }).waitFor();
        assert.notEqual(await background(), dark);
      };
      await open("cluster", body, phone);
    });

    it("without the token, the page says where to get it", async () => {
      await withPage(browser, new URL(served.url).origin, async (page) => {
        await shows(page.getByRole("main"), "Open the address that the console printed");
      });
    });

    it("the leader is killed while the page is open, and every page goes on", async () => {
      const leader = await awaitLeader(cluster);
      await open("cluster", async (page) => {
        await shows(row(page, "Members"), leader.name, "leader");
        await shows(page.getByRole("figure", { name: "Memory" }), /m2 [\d.]+ MiB/);
        await leader.stop("SIGKILL");
        await shows(row(page, "Members"), leader.name, "unreachable");
        const next = await awaitLeader(cluster);
        await shows(row(page, "Members"), next.name, "leader");
        await shows(health(page), "Degraded");
        await shows(
          region(page, "Findings").getByRole("listitem"),
          leader.name,
          "ongoing",
          "What to do",
        );
        await shows(region(page, "Events").getByRole("listitem"), leader.name, next.name);
        await shows(region(page, "Events").getByRole("note"), leader.name, "cannot be reached");

        await page.keyboard.press("2");
        await item(page, "app/").waitFor();
        await page.keyboard.press("3");
        await shows(row(page, "By prefix"), "app/");
        await page.evaluate(`location.hash = "/leases?view=watchers"`);
        await shows(region(page, "Watchers").getByRole("note"), leader.name);

        cluster.restart(leader);
        await page.keyboard.press("1");
        await shows(page.getByRole("main"), "3 of 3 members");
      });
    });
  });

  describe("of one member", { concurrency: 1 }, () => {
    it("shows what an etcd tells, says what it does not, and keeps the last figures when its server ends", async (context) => {
      const cluster = await Cluster.start({ product: "etcd", members: 1 });
      context.after(async () => cluster.stop());
      await using client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
      await using served = await startConsole(cluster.endpoints);
      await withPage(browser, served.url, async (page) => {
        await shows(row(page, "Members"), "m0", "leader");
        await shows(page.getByRole("figure", { name: "Store size" }), /m0 [\d.]+ KiB/);
        await shows(region(page, "Events").getByRole("note"), "etcd");
        await shows(region(page, "Findings").getByRole("listitem"), "Not checked", "etcd");
        assert.equal(await page.getByRole("img", { name: "ok" }).count(), 0);
        assert.doesNotMatch(await health(page).innerText(), /Available/);
        await page.keyboard.press("2");
        await shows(region(page, "Tree"), "There are no keys");
        await client.kv.put("app/name", "web");
        await page.keyboard.press("3");
        await page.getByRole("button", { name: "Read all keys" }).click();
        await shows(row(page, "By prefix"), "app/");
        await page.keyboard.press("1");
        await served[Symbol.asyncDispose]();
        await shows(region(page, "Members"), "out of date", "m0");
        await shows(health(page), "Disconnected");
      });
    });

    it("shows a restricted user its own keys, and says that the others are denied", async (context) => {
      const cluster = await Cluster.start({
        product: "quorate",
        members: 1,
        flags: ["--bcrypt-cost=4"],
      });
      context.after(async () => cluster.stop());
      await using client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
      await client.kv.put("app/name", "web");
      await client.kv.put("vault/pin", "1234");
      for (const name of ["root", "reader"]) {
        await client.auth.addUser(name, "password");
        await client.auth.addRole(name);
        await client.auth.grantRole(name, name);
      }
      await client.auth.grantPermission("reader", "read", { prefix: "app/" });
      await client.auth.enable();
      await using served = await startConsole(cluster.endpoints, "--user=reader:password");
      await withPage(browser, `${served.url}#/keys?key=vault/pin`, async (page) => {
        await shows(region(page, "Value"), "Permission denied");
        await shows(region(page, "Tree"), "app/", "may not read");
        assert.equal(await item(page, "vault").count(), 0);
        await item(page, "name").click();
        await shows(region(page, "Value"), "web");
      });
    });
  });
});
