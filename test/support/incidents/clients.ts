/** Clients that write, read, or connect too much. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { type ClientHttp2Session, connect } from "node:http2";
import { encodeRangeRequest, rangeRequest } from "../../../src/api/gen/kv.ts";
import { KV, Watch } from "../../../src/api/gen/methods.ts";
import { encodeWatchRequest, watchCreateRequest } from "../../../src/api/gen/watch.ts";
import type { Client } from "../../../src/client/client.ts";
import type { Member } from "../cluster.ts";
import { message } from "../raw-client.ts";
import { succeed, until } from "../tools.ts";
import { plain, type Scene, type Series, series, sick, WAIT_MS } from "./scene.ts";

const MIB = 1024 * 1024;
const WRITER = String.raw`busiest writer under /registry/example\.com/widgets/ is 127\.0\.0\.1`;
const WIDGETS = "/registry/example.com/widgets/";

async function putAll(client: Client, prefix: string, count: number, bytes: number): Promise<void> {
  const batch = Math.min(50, Math.ceil(MIB / bytes));
  for (let from = 0; from < count; from += batch) {
    const keys = Array.from({ length: Math.min(batch, count - from) }, (_, at) => from + at);
    await Promise.all(keys.map((key) => client.kv.put(`${prefix}${key}`, randomBytes(bytes))));
  }
}

async function release(scene: Scene, prefix: string): Promise<void> {
  const client = scene.clientOf(...scene.cluster.members);
  const { revision } = await client.kv.delete({ prefix });
  await client.kv.compact(revision, { physical: true, timeoutMs: WAIT_MS });
  await scene.ctl("defrag");
}

function flood(scene: Scene, bytes: number): () => void {
  const client = scene.clientOf(scene.cluster.member(0));
  scene.trickle();
  return scene.repeat(1, (count) => client.kv.put(`${WIDGETS}ns/${count}`, randomBytes(bytes)), 50);
}

function open(scene: Scene, member: Member): ClientHttp2Session {
  const session = connect(member.clientUrl).on("error", () => {});
  scene.cleanup.defer(() => session.destroy());
  return session;
}

/** A call whose client never reads the response. */
function callAndIgnore(session: ClientHttp2Session, path: string, request: Uint8Array) {
  const headers = {
    ":method": "POST",
    ":path": path,
    "content-type": "application/grpc",
    te: "trailers",
  };
  const stream = session.request(headers).on("error", () => {});
  stream.write(message(request));
  return stream;
}

const ONE = { members: 1, flags: [`--quota-backend-bytes=${64 * MIB}`] };

export const FLOODS: Series = series("floods", plain(ONE), [
  {
    title: "a client fills the store, minutes before the quota",
    alerts: ["ExcessiveDatabaseGrowth"],
    stage(scene) {
      const cause = new RegExp(`quota is reached in .*${WRITER}`);
      const remedy = /Stop the client that writes so much/;
      return { kind: "quota", member: null, cause, remedy, follow: flood(scene, 10_000) };
    },
  },
  {
    title: "a prefix is at its size limit",
    alerts: ["PrefixLimit"],
    async stage(scene) {
      await release(scene, WIDGETS);
      await scene.cluster.bounce(scene.cluster.member(0), `--prefix-limits=${WIDGETS}=1MiB`);
      const stop = flood(scene, 50_000);
      const client = scene.clientOf(scene.cluster.member(0));
      return {
        kind: "prefixLimit",
        member: null,
        cause: new RegExp(
          String.raw`has reached .* ${WIDGETS} has .* limit of 1\.0 MiB.*${WRITER}`,
        ),
        remedy: /Stop the client that fills it and delete its keys/,
        follow: () => Promise.resolve(stop()).then(() => release(scene, WIDGETS)),
        isServing: () => client.kv.put(`${WIDGETS}new`, "v").then(Boolean, () => false),
      };
    },
  },
  {
    title: "the store is nearly at its quota",
    alerts: ["DatabaseQuotaLowSpace"],
    async stage(scene) {
      await putAll(scene.clientOf(scene.cluster.member(0)), "large/", 60, MIB);
      const said = {
        cause: /of its quota of 64\.0 MiB.* largest part is large\//,
        remedy: /[Dd]elete what is not needed/,
      };
      return { kind: "quota", member: "m0", ...said, follow: () => release(scene, "large/") };
    },
  },
  {
    title: "the quota is reached",
    alerts: ["AlarmNoSpace"],
    async stage(scene) {
      const client = scene.clientOf(scene.cluster.member(0));
      const stop = scene.repeat(2, (count) => client.kv.put(`hog/${count}`, randomBytes(MIB)));
      await until(
        "the alarm is raised",
        WAIT_MS,
        async () => (await client.maintenance.alarms()).length > 0,
        200,
      );
      stop();
      return {
        kind: "quota",
        member: "m0",
        cause: /NOSPACE.* largest part is hog\/.* busiest writer .*is 127\.0\.0\.1/,
        remedy: /compact, defragment, and disarm the alarm/,
        follow: () => release(scene, "hog/").then(() => scene.ctl("alarm", "disarm")),
      };
    },
  },
]);

export const READERS: Series = series("readers", plain({ members: 1 }), [
  {
    title: "a client does not read its watch",
    alerts: ["WatchersBehind"],
    async stage(scene) {
      const member = scene.cluster.member(0);
      await scene.cluster.bounce(member, "--watch-stream-bytes=65536");
      const session = open(scene, member);
      const value = watchCreateRequest({
        key: Buffer.from("many/"),
        rangeEnd: Buffer.from("many0"),
      });
      const request = encodeWatchRequest({ requestUnion: { kind: "createRequest", value } });
      await once(callAndIgnore(session, Watch.watch.path, request), "response");
      await putAll(scene.clientOf(member), "many/", 3_000, 300);
      const cause = /not catching up.* watches many\/\* for the client at 127\.0\.0\.1:\d+/;
      return {
        kind: "slowWatcher",
        member: "m0",
        cause,
        remedy: /Restart that client/,
        follow: () => session.destroy(),
      };
    },
  },
  {
    title: "a client never cancels its watches",
    stage(scene) {
      const session = open(scene, scene.cluster.member(0));
      const value = watchCreateRequest({ key: Buffer.from("config") });
      const request = encodeWatchRequest({ requestUnion: { kind: "createRequest", value } });
      const frame = message(request);
      const stream = callAndIgnore(session, Watch.watch.path, request).resume();
      stream.write(Buffer.concat(Array.from({ length: 11_999 }, () => frame)));
      const said = {
        cause: /client at 127\.0\.0\.1:\d+ has 12,000 watchers on one connection/,
        remedy: /Restart that client/,
      };
      return { kind: "heavyCaller", member: "m0", ...said, follow: () => session.destroy() };
    },
  },
  {
    title: "large responses use up their budget",
    alerts: ["BudgetNearlyFull"],
    async stage(scene) {
      const member = scene.cluster.member(0);
      await scene.cluster.bounce(member, `--response-budget-bytes=${MIB}`);
      const all = rangeRequest({ key: Buffer.from("many/"), rangeEnd: Buffer.from("many0") });
      const session = open(scene, member);
      for (let call = 0; call < 20; call++)
        callAndIgnore(session, KV.range.path, encodeRangeRequest(all)).end();
      const said = {
        cause: /memory for large responses .* 127\.0\.0\.1 took most, with KV\/Range/,
        remedy: /slow that client down/,
        laterRemedy: /raise --response-budget-bytes/,
      };
      return { kind: "heavyCaller", member: "m0", ...said, follow: () => scene.start(member) };
    },
  },
  {
    title: "a client lists a large range again and again",
    alerts: ["GRPCRequestsSlow"],
    async stage(scene) {
      const member = scene.cluster.member(0);
      await scene.cluster.bounce(member, "--warning-unary-request-duration=1ms");
      const client = scene.clientOf(member);
      const follow = scene.repeat(4, () => client.kv.range({ prefix: "many/" }));
      const said = {
        cause: /client at 127\.0\.0\.1 made [\d,]+ calls, such as KV\/Range/,
        remedy: /Slow that client down/,
      };
      return { kind: "heavyCaller", member: "m0", ...said, follow };
    },
  },
  {
    title: "a client makes a few expensive calls a second",
    alerts: ["RequestsSlowed"],
    stage(scene) {
      const client = scene.clientOf(scene.cluster.member(0));
      const byValue = {
        key: Buffer.from("many/"),
        rangeEnd: Buffer.from("many0"),
        limit: 1,
        sortTarget: 4,
        sortOrder: 2,
      } as const;
      const follow = scene.repeat(1, () => client.kv.answer(rangeRequest(byValue)), 100);
      const said = {
        cause: /mostly reading from the store\. The first was KV\/Range from 127\.0\.0\.1/,
        remedy: /smaller or fewer/,
      };
      return { kind: "slowCalls", member: "m0", ...said, follow };
    },
  },
]);

async function limitFiles({ pid }: Member, count: number): Promise<void> {
  await succeed(["prlimit", `--pid=${pid}`, `--nofile=${count}:`]);
}

/** With this limit on open files, a member accepts 200 connections. */
async function restartWithFewFiles(scene: Scene, member: Member): Promise<void> {
  const usual = member.command;
  member.command = ["prlimit", "--nofile=400", ...usual];
  await scene.cluster.bounce(member).finally(() => (member.command = usual));
}

function leak(scene: Scene, member: Member, count: number): () => void {
  const sessions = Array.from({ length: count }, () => open(scene, member));
  return () => sessions.forEach((session) => session.destroy());
}

export const CONNECTIONS: Series = series("connections and files", plain({}), [
  {
    title: "a member has nearly used up its file descriptors",
    alerts: ["FileDescriptorsLow"],
    async stage(scene) {
      const member = scene.cluster.member(0);
      const before = readdirSync(`/proc/${member.pid}/fd`).length;
      leak(scene, member, 300);
      await limitFiles(member, before + 330);
      const said = {
        cause: /open files, and its limit is/,
        remedy: /raise the limit on open files/,
      };
      return {
        kind: "connections",
        member: "m0",
        ...said,
        follow: () => limitFiles(member, 1_024),
      };
    },
  },
  {
    title: "a client leaks connections",
    async stage(scene) {
      const member = scene.cluster.member(1);
      await restartWithFewFiles(scene, member);
      const said = {
        cause: /its limit is 200\. The client at 127\.0\.0\.1 has 1\d\d connections/,
        remedy: /Stop the client that leaks/,
      };
      return { kind: "connections", member: "m1", ...said, follow: leak(scene, member, 170) };
    },
  },
  {
    title: "a member closes new connections, also those of doctor",
    alerts: ["ClientsRefused"],
    stage(scene) {
      const member = scene.cluster.member(1);
      const closers = [leak(scene, member, 250)];
      // The leak continues, and so takes the place of each earlier connection that closes.
      const stop = scene.repeat(1, async () => closers.push(leak(scene, member, 1)), 100);
      const follow = (): void => {
        stop();
        for (const close of closers) close();
      };
      const said = { cause: /closes new connections/, remedy: /client that leaks/ };
      return { kind: "connections", member: "m1", ...said, follow };
    },
  },
]);

export const ETCD: Series = series("etcd", sick({ product: "etcd", members: 1 }), [
  {
    title: "most of etcd's file is unused",
    alerts: ["DatabaseHighFragmentationRatio"],
    async stage(scene) {
      const client = scene.clientOf(scene.cluster.member(0));
      for (const [prefix, count] of [
        ["kept/", 102],
        ["gone/", 115],
      ] as const)
        for (let at = 0; at < count; at++) await client.kv.put(`${prefix}${at}`, Buffer.alloc(MIB));
      const { revision } = await client.kv.delete({ prefix: "gone/" });
      await client.kv.compact(revision, { physical: true, timeoutMs: WAIT_MS });
      scene.trickle();
      const said = { cause: /of which only .* is in use/, remedy: /ctl defrag/ };
      return { kind: "fragmented", member: "m0", ...said, follow: () => scene.ctl("defrag") };
    },
  },
  {
    title: "etcd's disk takes 30 ms for each write",
    async stage(scene, sickness) {
      const member = scene.cluster.member(0);
      await scene.cluster.bounce(member);
      const bout = sickness.begin(member, { kind: "writes", ms: 30 });
      scene.trickle();
      // Its figures count from the start of the process, and a move to another disk takes a restart.
      const follow = (): Promise<void> =>
        Promise.resolve(bout.end()).then(() => scene.start(member));
      return {
        kind: "slowDisk",
        member: "m0",
        cause: /usually takes over \d+ ms/,
        remedy: /faster one/,
        follow,
      };
    },
  },
]);
