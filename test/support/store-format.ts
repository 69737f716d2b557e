/** The store format of a data directory, as its files show it. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "./tools.ts";

export function recordedFormat(dataDir: string): number {
  const text = readFileSync(join(dataDir, "member", "FORMAT"), "utf8");
  return (JSON.parse(text) as { store: number }).store;
}

/** Those of all stores. Throws if a store is deleted meanwhile. */
export function valueFiles(dataDir: string): string[] {
  const member = join(dataDir, "member");
  const stores = readdirSync(member).filter((name) => name.startsWith("store."));
  const names = stores.flatMap((store) => readdirSync(join(member, store)));
  return names.filter((name) => name.endsWith(".values"));
}

export function assertFormat1(dataDir: string): void {
  assert.deepEqual([recordedFormat(dataDir), valueFiles(dataDir)], [1, []], dataDir);
}

/** Waits until the member that serves `url` reports that all its records have this format. */
export async function awaitFormat(url: string, format: number): Promise<void> {
  await until(
    `${url} has store format ${format}`,
    120_000,
    async () => {
      const lines = (await (await fetch(`${url}/metrics`)).text()).split("\n");
      const wanted = [`quorate_store_format ${format}`, "quorate_store_converting 0"];
      return wanted.every((line) => lines.includes(line));
    },
    100,
  );
}
