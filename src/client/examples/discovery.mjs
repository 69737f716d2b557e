// Service discovery. Each instance of a service keeps a key with its address under a lease. The key disappears when the instance
// leaves, or a few seconds after it has crashed. A load balancer watches the keys.
import { setTimeout as sleep } from "node:timers/promises";
import { Client, ClientError, CompactedError } from "quorate-client";

const ENDPOINTS =
  process.env["QUORATE_ENDPOINTS"] ?? "127.0.0.1:2379,127.0.0.1:12379,127.0.0.1:22379";
const prefix = "examples/discovery/";
/** Longer than the members need to elect a leader, since no lease is renewed meanwhile. */
const TTL_SECONDS = 5;
const client = new Client({ endpoints: ENDPOINTS.split(",") });

/**
 * Registers an instance for as long as the returned lease is renewed.
 * @param {string} name
 * @param {string} address
 */
async function register(name, address) {
  const lease = await client.leases.keep(TTL_SECONDS, {
    // A real instance registers again here.
    onLost: (error) => console.log(`${name}: is no longer registered: ${error.message}`),
  });
  for (;;) {
    try {
      await client.kv.put(prefix + name, address, { lease: lease.id });
      return lease;
    } catch (error) {
      // A member failed during the write. Repeating it is safe: it has no effect once the lease has ended.
      if (!(error instanceof ClientError && error.outcomeUnknown)) throw error;
    }
  }
}

/**
 * Yields the addresses of all instances: first as they are, then after each change.
 * @returns {AsyncGenerator<string[]>}
 */
async function* followAddresses() {
  for (;;) {
    const { rows, revision } = await client.kv.getAll({ prefix });
    const addresses = new Map(rows.map((row) => [row.keyText, row.text]));
    yield [...addresses.values()];
    try {
      for await (const { events } of client.watch({ prefix }, { fromRevision: revision + 1 })) {
        for (const { kind, row } of events) {
          if (kind === "put") addresses.set(row.keyText, row.text);
          else addresses.delete(row.keyText);
        }
        yield [...addresses.values()];
      }
    } catch (error) {
      // After a long outage, the missed changes may have been compacted. Then the keys are read again.
      if (!(error instanceof CompactedError)) throw error;
    }
  }
}

async function runLoadBalancer() {
  for await (const addresses of followAddresses()) {
    console.log(`load balancer: sends requests to ${addresses.join(", ") || "no instance"}`);
    if (addresses.length === 0) return;
  }
}

const first = await register("web-1", "10.0.0.1:8080");
const loadBalancer = runLoadBalancer();
await sleep(1_000);

console.log("web-2: starts");
const second = await register("web-2", "10.0.0.2:8080");
await sleep(1_000);

console.log("web-1: shuts down, and is removed at once");
await first.revoke();
await sleep(1_000);

console.log("web-2: crashes, and is removed when its lease expires");
second.abandon();
await loadBalancer;
client.close();
