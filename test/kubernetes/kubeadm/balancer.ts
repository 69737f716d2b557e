/** `balancer.ts ADDRESS SERVER…`: the control plane's endpoint. It passes each connection to the next ready API server. */
import { get } from "node:https";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";

const PORT = 6443;
const [address, ...servers] = process.argv.slice(2);
const ready = new Set<string>();
let turn = 0;

function isReady(host: string): Promise<boolean> {
  const signal = AbortSignal.timeout(5_000);
  return new Promise((resolve) => {
    get({ host, port: PORT, path: "/readyz", rejectUnauthorized: false, signal }, (response) =>
      resolve(response.resume().statusCode === 200),
    ).on("error", () => resolve(false));
  });
}

createServer((client) => {
  const host = [...ready][turn++ % ready.size];
  if (host === undefined) client.destroy();
  else pipeline(client, connect(PORT, host), client, () => {});
}).listen(PORT, address);

await Promise.all(
  servers.map(async (host) => {
    for (;;) {
      if (await isReady(host)) ready.add(host);
      else ready.delete(host);
      await sleep(1_000);
    }
  }),
);
