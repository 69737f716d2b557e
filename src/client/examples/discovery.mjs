// Service discovery. Each instance of a service keeps a key with its address under a lease. The key disappears when the instance
// leaves, or a few seconds after it has crashed. A load balancer keeps a copy of the keys.
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "quorate-client";

const ENDPOINTS =
  process.env["QUORATE_ENDPOINTS"] ?? "127.0.0.1:2379,127.0.0.1:12379,127.0.0.1:22379";
const prefix = "examples/discovery/";
/** Longer than the members need to elect a leader, since no lease is renewed meanwhile. */
const TTL_SECONDS = 5;

/**
 * @param {string} name
 * @param {string} address
 */
async function startInstance(name, address) {
  // Each instance stands for a process, so each has its own client.
  const client = new Client({ endpoints: ENDPOINTS.split(",") });
  const registration = await client.register(prefix + name, address, {
    ttl: TTL_SECONDS,
    onError: (error) => console.log(`${name}: registers again: ${error.message}`),
  });
  return { client, registration };
}

async function runLoadBalancer() {
  const client = new Client({ endpoints: ENDPOINTS.split(",") });
  for await (const { rows } of await client.mirror({ prefix })) {
    const addresses = rows.map((row) => row.text);
    console.log(`load balancer: sends requests to ${addresses.join(", ") || "no instance"}`);
    if (addresses.length === 0) break;
  }
  client.close();
}

const first = await startInstance("web-1", "10.0.0.1:8080");
const loadBalancer = runLoadBalancer();
await sleep(1_000);

console.log("web-2: starts");
const second = await startInstance("web-2", "10.0.0.2:8080");
await sleep(1_000);

console.log("web-1: shuts down, and is removed at once");
await first.registration.unregister();
first.client.close();
await sleep(1_000);

console.log("web-2: crashes, and is removed when its lease expires");
second.client.close();
await loadBalancer;
