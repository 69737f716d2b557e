// @needs browser
/** With a million keys, the console's pages count exactly and stay small. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Client, op } from "../../src/client/client.ts";
import { region, shows, startBrowser, startConsole, withPage } from "./support/browser.ts";
import { withQuorate } from "./support/twins.ts";

const FLAT_KEYS = 600_000;
const FOLDERS = 1_000;
const KEYS = 1_000_000;
const BATCH_KEYS = 1_000;
const WRITERS = 4;
const ELEMENTS_MAX = 10_000;

function keyAt(at: number): string {
  const padded = (value: number): string => `${value}`.padStart(6, "0");
  return at < FLAT_KEYS ? `flat/${padded(at)}` : `nested/${padded(at % FOLDERS)}/${padded(at)}`;
}

async function load(endpoint: string): Promise<void> {
  await using client = new Client({ endpoints: [endpoint], timeoutMs: 60_000 });
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < KEYS) {
      const puts = Array.from({ length: BATCH_KEYS }, () => op.put(keyAt(next), `value ${next++}`));
      await client.kv
        .txn()
        .do(...puts)
        .commit();
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
}

it("a million keys are counted, paged, searched and mapped", async (context) => {
  await withQuorate(
    { members: 1, flags: [`--max-txn-ops=${BATCH_KEYS}`] },
    async ({ endpoints }) => {
      await load(endpoints);
      await using served = await startConsole(endpoints);
      await using browser = await startBrowser();
      await withPage(browser, served.url, async (page) => {
        const step = async (name: string, body: () => Promise<void>): Promise<void> => {
          const beganMs = performance.now();
          await body();
          context.diagnostic(`${name}: ${(performance.now() - beganMs).toFixed(0)} ms`);
          assert.ok((await page.locator("*").count()) < ELEMENTS_MAX, name);
        };
        const items = page.getByRole("treeitem");
        const rows = region(page, "By prefix").getByRole("row");
        await step("the cluster", async () => {
          await shows(page.getByRole("main"), "1 of 1 member", "1,001");
          await region(page, "Findings").getByRole("listitem").first().waitFor();
        });
        await step("the root of the tree", async () => {
          await page.keyboard.press("2");
          await shows(region(page, "Tree"), "1,000,000 keys");
          await shows(items, "nested/", "400,000");
        });
        await step("a folder of 600,000 keys, and its next page", async () => {
          await items.filter({ hasText: "flat/" }).click();
          await items.filter({ hasText: "Next page" }).click();
          await shows(region(page, "Tree"), "600,000 keys", "Back to the first");
          assert.equal(await items.filter({ hasText: "000000" }).count(), 0);
        });
        await step("a search, and the last key", async () => {
          await page.getByRole("searchbox").fill("flat/59999");
          await shows(region(page, "Tree"), "10 keys");
          await items.filter({ hasText: "599999" }).click();
          await shows(region(page, "Value"), "value 599999");
          await shows(region(page, "Versions"), "created");
        });
        await step("the usage", async () => {
          await page.keyboard.press("3");
          await shows(rows, "flat/", "600,000");
        });
        await step("the usage of a thousand folders", async () => {
          await page
            .getByRole("group", { name: "Treemap" })
            .getByRole("link", { name: /^nested/ })
            .click();
          await shows(rows, "nested/0", "400");
          await shows(rows, "Others");
        });
        await step("the leases and locks", async () => {
          await page.keyboard.press("4");
          await shows(region(page, "Leases"), "There are no leases");
          await page.getByRole("link", { name: "Locks" }).click();
          await shows(region(page, "Locks and elections"), "No locks are held");
        });
      });
    },
  );
});
