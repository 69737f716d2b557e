/** `quorate ctl doctor` with clients that get nothing done, beside clients that work, and with endpoints that cannot serve. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { Client, op } from "../../src/client/client.ts";
import { Cluster, refusingEndpoint } from "../support/cluster.ts";
import { awaitFinding, doctor } from "../support/doctor.ts";
import { Pki } from "../support/tls.ts";
import { until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { scratch } from "../support/fixtures/offline.ts";

const CLIENT_KINDS = new Set(["failingClient", "rejectedConnections"]);

/** Repeats the attempts until doctor has a warning for each pattern. Fails if it warns of another client. */
async function assertWarnings(
  args: readonly string[],
  attempts: readonly (() => Promise<unknown>)[],
  patterns: readonly RegExp[],
): Promise<string> {
  let causes: string[] = [];
  let summary = "";
  const isComplete = async (): Promise<boolean> => {
    for (const attempt of attempts) await attempt().catch(() => {});
    await sleep(1_000);
    const { findings } = await doctor([...args, "--quick"]);
    causes = findings.filter(({ kind }) => CLIENT_KINDS.has(kind)).map(({ cause }) => cause);
    summary = findings.at(-1)?.cause ?? "";
    return patterns.every((pattern) => causes.some((cause) => pattern.test(cause)));
  };
  await until("doctor warns of each client", 120_000, isComplete).catch((error: unknown) =>
    assert.fail(`${String(error)}: ${causes.join("\n")}`),
  );
  assert.deepEqual(
    causes.filter((cause) => !patterns.some((pattern) => pattern.test(cause))),
    [],
  );
  return summary;
}

describe("doctor and clients", { concurrency: true }, () => {
  it("warns of those that get nothing done, and has only a note for one that works", async () => {
    await using cluster = await Cluster.start({ product: "quorate", members: 1 });
    const { clientUrl, peerUrl } = cluster.member(0);
    const options = { endpoints: [clientUrl], timeoutMs: 60_000 };
    await using working = new Client(options);
    await using readOnly = new Client(options);
    await using updating = new Client(options);
    await using misdirected = new Client({ ...options, endpoints: [peerUrl] });
    const http = (path: string, init?: RequestInit) => async (): Promise<string> =>
      await (await fetch(clientUrl + path, init)).text();
    const port = Number(new URL(clientUrl).port);
    const summary = await assertWarnings(
      [`--endpoints=${clientUrl}`],
      [
        () => working.kv.put("k", "v", { lease: 7n }),
        () => working.kv.put("k", "v"),
        () => working.leases.revoke(7n),
        http("/"),
        () => readOnly.kv.get("k"),
        () => readOnly.kv.put("", "v"),
        () => working.kv.put("k", Buffer.alloc(2_200_000)),
        () => updating.kv.txn().do(op.get("k")).commit(),
        () => updating.kv.txn().do(op.put("k", "1"), op.put("k", "2")).commit(),
        () => misdirected.kv.get("k"),
        http("/v2/keys/secret"),
        http("/v3/kv/range", { method: "POST", body: '{"key":"secret!"}' }),
      ],
      [
        /"key is not provided": \d+ calls, such as KV\/Put/,
        /"request is too large"/,
        /"duplicate key given in txn request"/,
        /it uses the port for peers/,
        /HTTP status 404 for \/v2\)/,
        /not in base64.* such as KV\/Range/,
      ],
    );
    assert.match(summary, /\nNote: .*"requested lease not found".*lease history/);
    await once(connectTls(port, "127.0.0.1"), "error");
    const { stdout } = await command(["ctl", "events", `--endpoints=${clientUrl}`]);
    assert.match(stdout, /it uses TLS on a plain port/);
    assert.doesNotMatch(stdout, /secret/);
  });

  it("warns of a client that does not trust the member, but not of a health check", async () => {
    using folder = scratch();
    const pki = new Pki(folder.path);
    await using cluster = await Cluster.start({ product: "quorate", members: 1, tls: pki });
    const port = Number(new URL(cluster.member(0).clientUrl).port);
    const own = { cert: pki.client.certificate, key: pki.client.key, ALPNProtocols: ["h2"] };
    const checker = { port, host: "127.0.0.1", localAddress: "127.0.0.2" };
    await assertWarnings(
      [`--endpoints=${cluster.endpoints}`, ...pki.clientFlags],
      [
        () => once(connect(checker).end().resume(), "close"),
        () => once(connectTls(port, "127.0.0.1", own), "close"),
      ],
      [/127\.0\.0\.1 keeps failing .*may not trust the member's certificate/],
    );
  });
});

describe("doctor and endpoints", () => {
  it("finds clusters with equal IDs, whose members ignore --initial-cluster", async () => {
    await using cluster = await Cluster.prepare({
      product: "quorate",
      members: 2,
      flagsOf: () => flags,
    });
    const unused = "http://127.0.0.1:1";
    let flags = [
      "--name=default",
      `--initial-cluster=default=${unused}`,
      `--initial-advertise-peer-urls=${unused}`,
    ];
    const startAll = async (): Promise<void> => {
      for (const member of cluster.members) cluster.restart(member);
      for (const member of cluster.members) await member.awaitHealthy(120_000);
    };
    await startAll();
    const args = [`--endpoints=${cluster.endpoints}`];
    await awaitFinding(args, "differs", null, ({ cause }) => /different clusters/.test(cause));

    for (const member of cluster.members) await member.stop("SIGTERM");
    flags = [];
    await startAll();
    const first = cluster.member(0);
    const { cause, verdict } = await awaitFinding(
      [`--endpoints=${first.endpoint}`],
      "differs",
      "m0",
    );
    assert.match(cause, /--initial-cluster names 1 other member\./);
    assert.equal(verdict.code, 1);
    assert.match(readFileSync(first.logFile, "utf8"), /--initial-cluster has no effect/);
  });

  it("does not say OK while nothing answers at an endpoint", async () => {
    using nobody = await refusingEndpoint();
    await using cluster = await Cluster.start({ product: "quorate", members: 1 });
    const endpoints = `--endpoints=${cluster.endpoints},${nobody.endpoint}`;
    const { cause } = await awaitFinding([endpoints], "unreachable", null);
    assert.ok(cause.includes(nobody.endpoint), cause);
    const { stdout } = await command(["ctl", "doctor", endpoints]);
    assert.match(stdout, /^CHECKED +m0 leads/m);
    assert.doesNotMatch(stdout, /^OK/m);
  });
});
