// Shared configuration. A service keeps its settings in memory and follows every change. Two settings that are changed in one
// transaction arrive together, so the service never combines a new one with an old one.
import { setTimeout as sleep } from "node:timers/promises";
import { Client, ClientError, compare, op } from "quorate-client";

const ENDPOINTS =
  process.env["QUORATE_ENDPOINTS"] ?? "127.0.0.1:2379,127.0.0.1:12379,127.0.0.1:22379";
const prefix = "examples/configuration/";
const client = new Client({ endpoints: ENDPOINTS.split(",") });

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
  const settings = await client.mirror({ prefix });
  for await (const { stale } of settings) {
    // While the cluster cannot be reached, the service continues with the settings that it has.
    if (stale) continue;
    const database = settings.get(`${prefix}database`)?.text;
    console.log(`service: connects to ${database} as ${settings.get(`${prefix}user`)?.text}`);
    if (database === "db-4") return;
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
