// @needs browser
/** The console's Usage page in Chromium: writers, limits, the forecast, and the scan of etcd. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Browser } from "playwright-core";
import { Client } from "../../src/client/client.ts";
import { Cluster } from "../support/cluster.ts";
import { scrape } from "../support/scrape.ts";
import { until } from "../support/tools.ts";
import { region, shows, startBrowser, startConsole, withPage } from "./support/browser.ts";
import { PATIENT } from "../support/patient.ts";

const WIDGETS = "/registry/example.com/widgets/";
const HTML = `<img src=x onerror="alert(1)">`;

let browser: Browser;
before(async () => (browser = await startBrowser()));
after(async () => await browser.close());

describe("the console's Usage page", { concurrency: 2 }, () => {
  it("warns of a flood, names its client and namespace, and shows the limits", async (t) => {
    const limits = `--prefix-limits=${WIDGETS}=60MiB,/registry/pods/test/=1KiB`;
    const flags = [`--quota-backend-bytes=${64 << 20}`, limits];
    const cluster = await Cluster.start({ product: "quorate", members: 1, flags });
    t.after(async () => cluster.stop());
    await using client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
    await using served = await startConsole(cluster.endpoints);
    await client.kv.put("/registry/pods/test/web", Buffer.alloc(90_000));
    await client.kv.put(`${WIDGETS}prod/first`, Buffer.alloc(500_000));
    await withPage(browser, `${served.url}#/usage`, async (page) => {
      const rows = (card: string) => region(page, card).getByRole("row");
      await shows(rows("By resource"), "widgets.example.com", "% of 60.0 MiB");
      await shows(rows("Limited prefixes"), "/registry/pods/test/", "Reached 1.0 KiB");

      const warning = page.getByRole("alert").filter({ hasText: "reaches its quota in" });
      let keys = 0;
      const isWarned = async (): Promise<boolean> => {
        await client.kv.put(`${WIDGETS}prod/${keys++}`, Buffer.alloc(50_000));
        await client.kv.put(`${HTML}/key`, Buffer.alloc(5_000));
        return await warning.isVisible();
      };
      await until("the page warns", 120_000, isWarned, 250);
      const writers = rows("Clients that write most");
      await shows(writers.nth(1), "127.0.0.1", `${WIDGETS} (mostly prod/)`, "m0");
      await shows(writers, HTML);
      await writers.getByRole("link", { name: WIDGETS }).click();
      await shows(rows("By prefix"), `${WIDGETS}prod/`);
      await warning.waitFor({ state: "hidden", timeout: 120_000 });
    });
  });

  it("reads the keys of an etcd only after a click", async (t) => {
    const cluster = await Cluster.start({ product: "etcd", members: 1 });
    t.after(async () => cluster.stop());
    await using client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
    await client.kv.put("app/large", Buffer.alloc(1_000_000));
    const sentValues = async (): Promise<number> => {
      const metrics = await scrape(cluster.member(0).clientUrl);
      const [sent] = metrics.get("etcd_network_client_grpc_sent_bytes_total")?.samples ?? [];
      return Math.floor((sent?.value ?? NaN) / 1_000_000);
    };
    await using served = await startConsole(cluster.endpoints);
    await withPage(browser, `${served.url}#/usage`, async (page) => {
      const button = page.getByRole("button", { name: "Read all keys" });
      await button.waitFor();
      await shows(region(page, "Clients that write most").getByRole("note"), "m0", "etcd");
      assert.equal(await sentValues(), 0);
      await button.click();
      await region(page, "By prefix").getByRole("link", { name: "app/" }).click();
      await button.waitFor();
      assert.equal(await sentValues(), 1);
    });
  });
});
