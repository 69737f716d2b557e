// @needs control-plane, otlp
/** Spans as the OpenTelemetry Collector's receiver gets them, and profiles as `go tool pprof` reads them. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { awaitLeader, putMany, withClient, withMembers } from "../support/members.ts";
import { freePorts, type Member } from "../support/cluster.ts";
import { run, Running, succeed, tool, until } from "../support/tools.ts";
import { ControlPlane } from "../support/control-plane.ts";

/** A line of otlp-receiver/main.go. */
interface Span {
  readonly resource: Readonly<Record<string, unknown>>;
  readonly name: string;
  readonly kind: string;
  readonly traceId: string;
  readonly spanId: string;
  readonly parentId: string;
  readonly traceState: string;
  readonly startUs: number;
  readonly endUs: number;
  readonly attributes: Readonly<Record<string, unknown>>;
}

const folder = mkdtempSync(join(tmpdir(), "conformance-traces-"));
const collector = `127.0.0.1:${(await freePorts(1))[0]}`;
const TRACING = ["--enable-distributed-tracing", `--distributed-tracing-address=${collector}`];
const PARENT = "00f067aa0ba902b7";
let receiver: Running;

before(async () => {
  receiver = new Running([tool("otlp-receiver"), collector], { timeoutMs: 900_000 });
  await until("the receiver listens", 30_000, () => receiver.stdout.startsWith("ready\n"));
});
after(async () => {
  receiver.child.kill();
  await receiver.finished;
  rmSync(folder, { recursive: true });
});

function received(): Span[] {
  const lines = receiver.stdout.split("\n").slice(1, -1);
  return lines.map((line) => JSON.parse(line) as Span);
}

async function awaitSpan(what: string, matches: (span: Span) => boolean): Promise<Span> {
  await until(`the receiver has ${what}`, 60_000, () => received().some(matches), 200);
  return received().find(matches) as Span;
}

/** Also checks that the phases fill their call. They are sent before it. */
function phasesOf(call: Span): string[] {
  const phases = received().filter(({ parentId }) => parentId === call.spanId);
  let atUs = call.startUs;
  for (const { name, startUs, endUs } of phases) {
    assert.ok(Math.abs(startUs - atUs) < 5, `${name} begins where the phase before it ends`);
    atUs = endUs;
  }
  assert.ok(Math.abs(call.endUs - atUs) < 5, "the last phase ends with the call");
  return phases.map(({ name }) => name);
}

/** Calls the JSON gateway in a new trace, and resolves with its ID. */
async function post(
  member: Member,
  route: string,
  body: object,
  { flags = "01", headers = {} } = {},
): Promise<string> {
  const traceId = randomBytes(16).toString("hex");
  const answer = await fetch(`${member.clientUrl}/v3/${route}`, {
    method: "POST",
    headers: { traceparent: `00-${traceId}-${PARENT}-${flags}`, ...headers },
    body: JSON.stringify(body),
  });
  await answer.text();
  return traceId;
}

function callIn(traceId: string): Promise<Span> {
  return awaitSpan(traceId, (span) => span.traceId === traceId && span.kind === "Server");
}

describe("traces", () => {
  it("span kube-apiserver and a member", async (context) => {
    const file = join(folder, "tracing.json");
    const kind = { apiVersion: "apiserver.config.k8s.io/v1", kind: "TracingConfiguration" };
    writeFileSync(file, JSON.stringify({ ...kind, endpoint: collector }));
    await withMembers(3, TRACING, async ({ members }) => {
      const plane = await ControlPlane.start(
        members.map(({ clientUrl }) => clientUrl),
        {
          controllers: false,
          flags: [`--tracing-config-file=${file}`, "--advertise-address=127.0.0.1"],
        },
      );
      try {
        const traceId = randomBytes(16).toString("hex");
        const path = "/api/v1/namespaces/kube-system/configmaps";
        const created = await plane.call(
          "POST",
          path,
          { metadata: { name: "traced" } },
          undefined,
          {
            traceparent: `00-${traceId}-${PARENT}-01`,
          },
        );
        assert.equal(created.status, 201);
        const inTrace = (span: Span): boolean => span.traceId === traceId;
        const root = await awaitSpan(
          "the root",
          (span) => inTrace(span) && span.parentId === PARENT,
        );
        const txn = await awaitSpan(
          "the member's span",
          (span) => inTrace(span) && span.kind === "Server" && span.name === "etcdserverpb.KV/Txn",
        );
        const chain = [txn];
        for (let span = txn; span.spanId !== root.spanId; chain.unshift(span)) {
          const { parentId } = span;
          span = await awaitSpan(`the parent of ${span.name}`, ({ spanId }) => spanId === parentId);
        }
        assert.equal(root.resource["service.name"], "apiserver");
        assert.equal(txn.resource["service.name"], "etcd");
        assert.match(String(txn.resource["service.instance.id"]), /^m[012]$/);
        assert.ok(root.startUs < txn.startUs && txn.endUs < root.endUs + 2_000, "the clocks agree");
        assert.ok(phasesOf(txn).includes("queue"));
        for (const span of [...chain, ...received().filter((each) => each.parentId === txn.spanId)])
          context.diagnostic(`${span.name} ${(span.endUs - span.startUs) / 1000} ms`);
      } finally {
        await plane.stop();
      }
    });
  });

  it("follow the client's decision through the gateway, and have no key or value", async () => {
    await withMembers(1, TRACING, async (cluster) => {
      const member = await awaitLeader(cluster);
      const [key, value] = [btoa("hidden-key"), btoa("hidden-value")];
      const unsampled = await post(member, "kv/put", { key, value }, { flags: "00" });
      const headers = { tracestate: "vendor=1" };
      const put = await callIn(await post(member, "kv/put", { key, value }, { headers }));
      assert.deepEqual(
        [put.name, put.parentId, put.traceState],
        ["etcdserverpb.KV/Put", PARENT, "vendor=1"],
      );
      assert.equal(put.attributes["rpc.response.status_code"], "OK");
      assert.equal(put.attributes["quorate.request.value_bytes"], 12);
      assert.match(String(put.attributes["client.address"]), /^127\.0\.0\.1/);
      assert.ok(phasesOf(put).includes("queue"));
      const range = await callIn(await post(member, "kv/range", { key }));
      assert.equal(phasesOf(range).at(-1), "read");
      assert.doesNotMatch(receiver.stdout, new RegExp(`${unsampled}|hidden-|${key}|${value}`));
    });
  });

  it("have no sizes and addresses while authentication is on", async () => {
    await withMembers(1, [...TRACING, "--bcrypt-cost=4"], async (cluster) => {
      const member = await awaitLeader(cluster);
      const { token } = await withClient(member, async (client) => {
        await client.call("Auth/UserAdd", { name: "root", password: "secret" });
        await client.call("Auth/UserGrantRole", { user: "root", role: "root" });
        await client.call("Auth/AuthEnable", {});
        return await client.call("Auth/Authenticate", { name: "root", password: "secret" });
      });
      const headers = { authorization: String(token) };
      const put = await callIn(await post(member, "kv/put", { key: btoa("k") }, { headers }));
      assert.deepEqual(put.attributes, {
        "rpc.system.name": "grpc",
        "rpc.method": "etcdserverpb.KV/Put",
        "rpc.response.status_code": "OK",
        "quorate.request.op": "put",
        "quorate.request.leased": false,
        "quorate.request.prev_kv": false,
      });
    });
  });

  for (const [rate, least, most] of [
    [0, 0, 0],
    [250_000, 20, 90],
    [1_000_000, 200, 200],
  ] as const) {
    it(`begin at ${rate} of a million calls, and are sent when the member stops`, async () => {
      const flags = [
        `--experimental-distributed-tracing-sampling-rate=${rate}`,
        `--experimental-distributed-tracing-service-name=rate-${rate}`,
      ];
      await withMembers(1, [...TRACING, ...flags], async (cluster) => {
        const member = await awaitLeader(cluster);
        // The connection to the collector exists by the time of the stop.
        await callIn(await post(member, "maintenance/status", {}));
        await withClient(member, (client) => putMany(client, "k", 200));
        const last = await post(member, "maintenance/status", {});
        await member.stop("SIGTERM");
        await callIn(last);
      });
      const own = (): Span[] =>
        received().filter(
          ({ resource, name }) =>
            resource["service.name"] === `rate-${rate}` && name.endsWith("Put"),
        );
      await until("the spans have arrived", 30_000, () => own().length >= least);
      assert.ok(own().length <= most, `${own().length} calls were traced`);
      assert.ok(own().every(({ parentId }) => parentId === ""));
    });
  }
});

describe("go tool pprof", () => {
  const env = { PPROF_TMPDIR: folder };
  const pprof = ["go", "tool", "pprof", "-top", "-nodecount=1000", "-nodefraction=0"];
  // Go builds the tool when it is first used.
  before(() => succeed(["go", "tool", "-n", "pprof"], { timeoutMs: 600_000 }));

  it("reads the CPU and heap profiles of a member under load, and shows its errors", async () => {
    await withMembers(1, ["--enable-pprof"], async (cluster) => {
      const member = await awaitLeader(cluster);
      const url = `${member.clientUrl}/debug/pprof`;
      // A member that gets little CPU time has few samples, which can miss any function.
      await until("a profile has the function that reads requests", 180_000, async () => {
        const profiling = new Running([...pprof, "-seconds=3", `${url}/profile`], { env });
        await withClient(member, async (client) => {
          for (let at = 0; profiling.child.exitCode === null && at < 1_000; at++)
            await putMany(client, `${at}/`, 256);
        });
        const cpu = await profiling.finished;
        assert.equal(cpu.code, 0, cpu.stderr);
        assert.match(cpu.stdout, /^Type: cpu$/m);
        assert.match(cpu.stdout, /^Duration: 3(\.\d+)?s, Total samples = [1-9]/m);
        return /% +onData$/m.test(cpu.stdout);
      });
      const heap = await succeed([...pprof, `${url}/heap`], { env });
      assert.match(heap, /^Type: inuse_space$/m);
      assert.match(heap, /B .*% +buffers outside the heap$/m);
      const tooLong = await run([...pprof, "-seconds=121", `${url}/profile`], { env });
      assert.match(tooLong.stderr, /400 Bad Request - seconds must be/);
    });
  });
});
