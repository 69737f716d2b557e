/** A member with a collector that fails, and the rules for profiles. test/conformance/traces.test.ts reads spans and profiles. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempDisposableSync, mkdtempSync, rmSync } from "node:fs";
import { createSecureServer } from "node:http2";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { gunzipSync } from "node:zlib";
import { Client } from "../../src/client/client.ts";
import { readEvents } from "../../src/reports/events.ts";
import { MemberClient } from "../support/client.ts";
import {
  Cluster,
  commandOf,
  freePorts,
  type Member,
  refusingEndpoint,
} from "../support/cluster.ts";
import { Pki } from "../support/tls.ts";
import { until } from "../support/tools.ts";
import { putMany, STABLE, withClient, withMembers } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";

/** A long election timeout leaves room for the pause of a profile. */
const PROFILES = ["--enable-pprof", "--bcrypt-cost=4", ...STABLE];

function withMember(
  flags: readonly string[],
  body: (member: Member) => Promise<void>,
): Promise<void> {
  return withMembers(1, flags, ({ members }) => body(members[0] as Member));
}

function tracingTo(collector: string): string[] {
  return [
    "--enable-distributed-tracing",
    `--distributed-tracing-address=${collector}`,
    "--distributed-tracing-sampling-rate=1000000",
  ];
}

async function statusOf(url: string, token?: unknown): Promise<number> {
  const headers = typeof token === "string" ? { authorization: token } : {};
  const answer = await fetch(url, { headers });
  await answer.arrayBuffer();
  return answer.status;
}

async function addUsers(client: MemberClient, ...others: readonly string[]): Promise<void> {
  for (const name of ["root", ...others])
    await client.call("Auth/UserAdd", { name, password: "secret" });
  await client.call("Auth/UserGrantRole", { user: "root", role: "root" });
}

describe("a member whose collector", () => {
  it("is down serves, still records its failed calls, and warns once", async () => {
    using collector = await refusingEndpoint();
    await withMember(tracingTo(collector.endpoint), async (member) => {
      await withClient(member, (client) => putMany(client, "k", 400));
      await until("the warning", 20_000, () => member.log().includes("spans were dropped"));
      assert.equal(await statusOf(`${member.clientUrl}/debug/pprof/heap`), 404);
      await using client = new Client({ endpoints: [member.endpoint], ...PATIENT });
      await assert.rejects(client.kv.put("k", "v", { lease: 1n }), /lease not found/);
      const { vitals } = await readEvents(client, { vitalsOnly: true });
      assert.ok((vitals[0]?.traffic.failedCalls ?? 0) > 0);
      await member.stop("SIGTERM");
      assert.equal(member.log().match(/spans were dropped/g)?.length, 1);
      assert.match(member.log(), /ECONNREFUSED/);
    });
  });

  it("has an IP address and TLS sends its spans there, with the certificates of the variables", async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-collector-"));
    const pki = new Pki(folder.path);
    const { certificate: cert, key } = pki.server;
    const paths: unknown[] = [];
    const collector = createSecureServer({ cert, key, ca: pki.trusted, requestCert: true });
    collector.on("stream", (stream, headers) => {
      paths.push(headers[":path"]);
      stream.on("error", () => {}).close();
    });
    await once(collector.listen(0, "127.0.0.1"), "listening");
    const command = [
      "env",
      `OTEL_EXPORTER_OTLP_CERTIFICATE=${pki.path("ca.pem")}`,
      `OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE=${pki.path("client.pem")}`,
      `OTEL_EXPORTER_OTLP_CLIENT_KEY=${pki.path("client.key")}`,
      ...commandOf("quorate"),
    ];
    const flags = tracingTo(`https://127.0.0.1:${(collector.address() as AddressInfo).port}`);
    const cluster = await Cluster.start({ product: "quorate", members: 1, command, flags });
    await cluster
      .use(async () => {
        await withClient(cluster.member(0), (client) => putMany(client, "k", 4));
        await until("an export", 20_000, () => paths.length > 0);
        assert.match(String(paths[0]), /TraceService\/Export$/);
      })
      .finally(() => collector.close());
  });

  it("hangs serves, drops what exceeds its queue, and stops without waiting for it", async () => {
    const collector = createServer((socket) => socket.resume().on("error", () => {}));
    await once(collector.listen(0, "127.0.0.1"), "listening");
    const address = `127.0.0.1:${(collector.address() as AddressInfo).port}`;
    await withMember(tracingTo(address), async (member) => {
      await withClient(member, (client) => putMany(client, "k", 1_200));
      await until("the warning", 20_000, () =>
        /does not keep up.*spans were dropped/.test(member.log()),
      );
      await member.stop("SIGTERM");
      // An export has ten seconds.
      const timeOf = (message: string): number => {
        const [line = ""] = new RegExp(`.*"${message}".*`).exec(member.log()) ?? [];
        return new Date((JSON.parse(line) as { ts: string }).ts).getTime();
      };
      assert.ok(timeOf("stopped") - timeOf("stopping") < 8_000);
    }).finally(() => collector.close());
  });
});

describe("profiles", () => {
  it("have no data, are bounded, and are only for root on the client URLs", async () => {
    const metricsUrl = `http://127.0.0.1:${(await freePorts(1))[0]}`;
    await withMember([...PROFILES, `--listen-metrics-urls=${metricsUrl}`], async (member) => {
      const url = `${member.clientUrl}/debug/pprof`;
      await withClient(member, (client) => putMany(client, "hidden-", 64));
      for (const [route, type] of [
        ["heap", /inuse_space/],
        ["profile?seconds=0.1", /nanoseconds/],
      ] as const) {
        const profile = gunzipSync(await (await fetch(`${url}/${route}`)).arrayBuffer()).toString();
        assert.match(profile, type);
        assert.doesNotMatch(profile, /hidden-/);
      }
      for (const query of ["profile?seconds=121", "profile?seconds=x", "heap?seconds=1"])
        assert.equal(await statusOf(`${url}/${query}`), 400, query);
      assert.equal(await statusOf(`${url}/goroutine`), 404);
      assert.equal(await statusOf(`${metricsUrl}/debug/pprof/heap`), 404);

      const [root, ann] = await withClient(member, async (client) => {
        await addUsers(client, "ann");
        await client.call("Auth/AuthEnable", {});
        const login = async (name: string): Promise<unknown> =>
          (await client.call("Auth/Authenticate", { name, password: "secret" }))["token"];
        return [await login("root"), await login("ann")];
      });
      assert.equal(await statusOf(`${url}/heap`), 401);
      assert.equal(await statusOf(`${url}/heap`, "expired.1"), 401);
      assert.equal(await statusOf(`${url}/profile`, ann), 403);

      const longest = statusOf(`${url}/profile?seconds=120`, root);
      await until("the profile has begun", 20_000, () => member.log().includes("seconds=120"));
      assert.equal(await statusOf(`${url}/heap`, root), 429);
      await member.stop("SIGTERM");
      assert.equal(await longest, 200);
    });
  });

  it("are rejected if their pause could cause an election", async () => {
    const flags = ["--enable-pprof", "--heartbeat-interval=4", "--election-timeout=20"];
    await withMember(flags, async ({ clientUrl }) => {
      const answer = await fetch(`${clientUrl}/debug/pprof/heap`);
      assert.equal(answer.status, 503);
      assert.match(await answer.text(), /pause the member for about \d+ ms/);
    });
  });

  it("take the user from a client certificate", async () => {
    const tls = new Pki(mkdtempSync(join(tmpdir(), "quorate-profiles-")));
    const cluster = await Cluster.start({ product: "quorate", members: 1, flags: PROFILES, tls });
    const { endpoint, clientUrl } = cluster.members[0] as Member;
    const client = new MemberClient(endpoint, tls.channel());
    try {
      await addUsers(client, "client");
      await client.call("Auth/UserGrantRole", { user: "client", role: "root" });
      await client.call("Auth/AuthEnable", {});
      assert.match((await tls.get(`${clientUrl}/debug/pprof/`)).body, /^\/debug\/pprof\/heap$/m);
      await client.call("Auth/UserRevokeRole", { name: "client", role: "root" });
      assert.match((await tls.get(`${clientUrl}/debug/pprof/heap`)).body, /need the role root/);
    } finally {
      client.close();
      await cluster.stop();
      rmSync(tls.folder, { recursive: true });
    }
  });
});
