// Shared configuration. A service keeps its settings in memory and follows every change. Two settings that are changed in one
// transaction arrive together, so the service never combines a new one with an old one.
import { setTimeout as sleep } from "node:timers/promises";
import { Client, ClientError, CompactedError, compare, op } from "quorate-client";

const ENDPOINTS =
  process.env["QUORATE_ENDPOINTS"] ?? "127.0.0.1:2379,127.0.0.1:12379,127.0.0.1:22379";
const prefix = "examples/configuration/";
const client = new Client({ endpoints: ENDPOINTS.split(",") });

/**
 * Yields all settings: first as they are, then after each change.
 * @returns {AsyncGenerator<ReadonlyMap<string, string>>}
 */
async function* followSettings() {
  for (;;) {
    const { rows, revision } = await client.kv.getAll({ prefix });
    const settings = new Map(rows.map((row) => [row.keyText.slice(prefix.length), row.text]));
    yield settings;
    try {
      // The watch starts where the read ended, and continues at another member if its own fails.
      for await (const { events } of client.watch({ prefix }, { fromRevision: revision + 1 })) {
        for (const { kind, row } of events) {
          const name = row.keyText.slice(prefix.length);
          if (kind === "put") settings.set(name, row.text);
          else settings.delete(name);
        }
        yield settings;
      }
    } catch (error) {
      // After a long outage, the missed changes may have been compacted. Then the settings are read again.
      if (!(error instanceof CompactedError)) throw error;
    }
  }
}

/**
 * Changes settings in one transaction.
 * @param {Record<string, string>} settings
 */
async function publish(settings) {
  const puts = Object.entries(settings).map(([name, value]) => op.put(prefix + name, value));
  for (;;) {
    const { revision } = await client.kv.getAll({ prefix });
    try {
      // With this condition, an attempt that arrives late cannot undo a newer change.
      const unchanged = compare.modRevision({ prefix }, "<", revision + 1);
      const result = await client.kv
        .txn()
        .if(unchanged)
        .do(...puts)
        .commit();
      if (result.succeeded) return;
    } catch (error) {
      // A member failed during the write, which may or may not have been applied.
      if (!(error instanceof ClientError && error.outcomeUnknown)) throw error;
    }
  }
}

/** @param {number} release */
function settingsOf(release) {
  return { database: `db-${release}`, user: `app-${release}` };
}

async function runService() {
  for await (const settings of followSettings()) {
    console.log(`service: connects to ${settings.get("database")} as ${settings.get("user")}`);
    if (settings.get("database") === "db-4") return;
  }
}

async function runAdministrator() {
  for (const release of [2, 3, 4]) {
    await sleep(1_000);
    console.log(`administrator: moves the service to db-${release}`);
    await publish(settingsOf(release));
  }
}

await publish(settingsOf(1));
await Promise.all([runService(), runAdministrator()]);
client.close();
