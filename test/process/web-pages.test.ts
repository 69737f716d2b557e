/** Which web pages may use a member. A browser names the page in the Origin header, and other clients usually send none. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect as connectTcp } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { connect as connectTls } from "node:tls";
import { Cluster, freePorts } from "../support/cluster.ts";
import { Pki } from "../support/tls.ts";
import { until } from "../support/tools.ts";

const pki = new Pki(mkdtempSync(join(tmpdir(), "quorate-web-pages-")));
after(() => rmSync(pki.folder, { recursive: true }));

const FOREIGN = "https://news.example";
const BODY = JSON.stringify({ key: btoa("key") });
const PUT = `POST /v3/kv/put HTTP/1.1\r\ncontent-type: text/plain\r\ncontent-length: ${BODY.length}`;
const PREFLIGHT = "OPTIONS /v3/kv/put HTTP/1.1";
const METRICS = "GET /metrics HTTP/1.1";
const PROFILE = "GET /debug/pprof/none HTTP/1.1";
const WEB_SOCKET = `GET /v3/watch HTTP/1.1\r\nconnection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\nsec-websocket-key: ${btoa("sixteen letters.")}`;

/** Sends the request to `url`, and returns the status. */
async function statusOf(
  url: string,
  request: string,
  origin: string | null,
  host: string = new URL(url).host,
): Promise<number> {
  const { protocol, hostname, port } = new URL(url);
  const { certificate: cert, key } = pki.client;
  const socket =
    protocol === "https:"
      ? connectTls(Number(port), hostname, { ca: pki.trusted, cert, key })
      : connectTcp(Number(port), hostname);
  const headers = `host: ${host}\r\n${origin === null ? "" : `origin: ${origin}\r\n`}`;
  socket.write(`${request}\r\n${headers}\r\n${request === PUT ? BODY : ""}`);
  const [reply] = (await once(socket, "data")) as [Buffer];
  socket.destroy();
  return Number(String(reply).split(" ")[1]);
}

async function start(...flags: readonly string[]): Promise<Cluster> {
  return await Cluster.start({ product: "quorate", members: 1, flags });
}

it("by default, a page of another site gets nothing from any listener", async () => {
  const metricsUrl = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  await using cluster = await start(`--listen-metrics-urls=${metricsUrl}`, "--enable-pprof");
  const { clientUrl } = cluster.member(0);
  for (const origin of [FOREIGN, "null", "", "http://127.0.0.1:1", "http://127.0.0.1"]) {
    for (const request of [PUT, PREFLIGHT, METRICS, PROFILE, WEB_SOCKET])
      assert.equal(await statusOf(clientUrl, request, origin), 403, `${origin}: ${request}`);
    assert.equal(await statusOf(metricsUrl, METRICS, origin), 403, origin);
  }
  const read = await fetch(`${clientUrl}/v3/kv/range`, { method: "POST", body: BODY });
  assert.doesNotMatch(await read.text(), /kvs/);
  // A page can embed a URL without sending an Origin, but must not read the answer.
  assert.equal(read.headers.get("access-control-allow-origin"), null);
  assert.equal(await statusOf(clientUrl, PUT, null, "any.example"), 200);
  assert.equal(await statusOf(clientUrl, WEB_SOCKET, null, "any.example"), 101);
});

it("an Origin that equals the Host is accepted, unless another site could own that name", async () => {
  await using cluster = await start("--advertise-client-urls=http://KV.example:2379");
  const { clientUrl } = cluster.member(0);
  for (const host of ["10.1.2.3:2379", "[::1]:2379", "localhost:1", "kv.example:80", "KV.example"])
    assert.equal(await statusOf(clientUrl, WEB_SOCKET, `http://${host}`, host), 101, host);
  // A proxy in front of the member may have ended TLS.
  assert.equal(await statusOf(clientUrl, PUT, "https://kv.example", "kv.example"), 200);
  for (const host of ["rebound.example:2379", "127.0.0.1.example", "localhost.example", "*"])
    assert.equal(await statusOf(clientUrl, PUT, `http://${host}`, host), 403, host);
});

it("over TLS, every Origin that equals the Host is accepted, and no other", async () => {
  await using cluster = await Cluster.start({ product: "quorate", members: 1, tls: pki });
  const { clientUrl } = cluster.member(0);
  assert.equal(await statusOf(clientUrl, PUT, "https://alias.example:1", "alias.example:1"), 200);
  assert.equal(await statusOf(clientUrl, PUT, FOREIGN), 403);
});

it("--cors and --host-whitelist allow what they name, also on --listen-client-http-urls", async () => {
  const url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const flags = [`--cors=${FOREIGN}`, "--host-whitelist=*,alias.example"];
  await using cluster = await Cluster.prepare({
    product: "quorate",
    members: 1,
    flags: [...flags, `--listen-client-http-urls=${url}`],
  });
  cluster.restart(cluster.member(0));
  await until("the member serves", 60_000, async () => {
    return (await statusOf(url, PUT, FOREIGN).catch(() => 0)) === 200;
  });
  assert.equal(await statusOf(url, WEB_SOCKET, FOREIGN), 101);
  assert.equal(await statusOf(url, PUT, "http://alias.example", "alias.example"), 200);
  assert.equal(await statusOf(url, PUT, "https://other.example"), 403);
  assert.equal(await statusOf(url, WEB_SOCKET, "https://other.example"), 403);
});

it("--cors=* allows every page", async () => {
  await using cluster = await start("--cors=*");
  assert.equal(await statusOf(cluster.member(0).clientUrl, PUT, FOREIGN), 200);
  assert.equal(await statusOf(cluster.member(0).clientUrl, WEB_SOCKET, "null"), 101);
});
