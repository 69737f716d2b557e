// Leader election. One of three schedulers works at a time. The next one takes over at once if the leader
// resigns, and after the leader's lease has expired if it crashes.
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "quorate-client";

const ENDPOINTS =
  process.env["QUORATE_ENDPOINTS"] ?? "127.0.0.1:2379,127.0.0.1:12379,127.0.0.1:22379";
/** Longer than the members need to elect their own leader, since no lease is renewed meanwhile. */
const TTL_SECONDS = 5;
let turns = 0;

/** @param {string} name */
async function runScheduler(name) {
  // Each scheduler stands for a process, so each has its own client.
  const client = new Client({ endpoints: ENDPOINTS.split(",") });
  const leadership = await client
    .election("examples/election", { ttl: TTL_SECONDS })
    .campaign(name);
  const turn = ++turns;
  console.log(`${name}: leads`);

  // All work of a leader must stop when `lost` is aborted. To write to the cluster, use `leadership.kv`, as service.mjs does.
  for (let job = 1; job <= 2 && !leadership.lost.aborted; job++) {
    console.log(`${name}: schedules a job`);
    await sleep(500);
  }

  if (turn === 2) {
    console.log(`${name}: crashes`);
  } else {
    console.log(`${name}: resigns`);
    await leadership.resign();
  }
  client.close();
}

await Promise.all(["scheduler-a", "scheduler-b", "scheduler-c"].map(runScheduler));
