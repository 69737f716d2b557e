// A service that registers itself, follows its configuration, and works only while it leads. Start several, and stop any of them.
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "quorate-client";

const endpoints =
  process.env["QUORATE_ENDPOINTS"] ?? "127.0.0.1:2379,127.0.0.1:12379,127.0.0.1:22379";
const client = new Client({ endpoints: endpoints.split(",") });
const name = `worker-${process.pid}`;

await client.register(`examples/service/workers/${name}`, "10.0.0.1:8080");
const config = await client.mirror({ prefix: "examples/service/config/" });
setInterval(() => console.log(config.stale?.message ?? JSON.stringify(config.rows)), 1_000);

for (;;) {
  const leader = await client.election("examples/service/leader").campaign(name).catch(console.log);
  while (leader && !leader.lost.aborted) {
    await leader.kv
      .update("examples/service/jobs", (row) => `${parseInt(row?.text ?? "0") + 1} by ${name}`)
      .catch(console.log);
    await sleep(Number(config.get("examples/service/config/pause-ms")?.text ?? 1_000));
  }
  await sleep(1_000);
}
