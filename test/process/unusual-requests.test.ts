/** Requests that hardly any client sends. Whatever a member accepts, it must be able to keep and to back up. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { Client, credentials } from "@grpc/grpc-js";
import protobuf from "protobufjs";
import { Auth, Cluster as Members, KV, Lease, Maintenance } from "../../src/api/gen/methods.ts";
import { DEPTH_MAX } from "../../src/api/reader.ts";
import type { Fields, MemberClient } from "../support/client.ts";
import { type Cluster, commandOf, type Member, restoreFlags } from "../support/cluster.ts";
import { run, until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { withClient, withMembers } from "../support/members.ts";

const ALL = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
const NAMES = ["\0", "a/../b", "\n", "é".repeat(16_384), "é".repeat(16_385), "n".repeat(1_000_000)];
const LEASES = ["-1", "9223372036854775807", "-9223372036854775808", "9007199254740993"];
const KEYS = [Buffer.from([0]), Buffer.alloc(9, 0xff), Buffer.alloc(1_000_000, 1)];

function* requests(): Generator<readonly [string, Fields]> {
  for (const name of NAMES) {
    yield ["Auth/RoleAdd", { name }];
    yield ["Auth/UserAdd", { name, options: { noPassword: true } }];
    yield ["Auth/UserGrantRole", { user: name, role: name }];
  }
  for (const [permType, key] of [...KEYS, Buffer.from("k")].entries())
    yield ["Auth/RoleGrantPermission", { name: "\n", perm: { permType, key } }];
  for (const id of LEASES) {
    yield ["Lease/LeaseGrant", { ID: id, TTL: 9_000_000_000 }];
    yield ["KV/Put", { key: Buffer.from(`lease ${id}`), lease: id }];
  }
  for (const key of KEYS) {
    yield ["KV/Put", { key }];
    yield ["KV/DeleteRange", { key }];
    yield ["KV/Put", { key, value: key.subarray(0, 9) }];
  }
  for (const alarm of [1, 3, 255, 256, 257, -1, -255])
    yield ["Maintenance/Alarm", { action: 1, memberID: 0, alarm }];
}

async function stateOf(client: MemberClient): Promise<object> {
  const ask = (name: string, request: Fields = {}) => client.call(name, request, 30_000);
  const sorted = (list: unknown) => (list as object[]).map((one) => JSON.stringify(one)).toSorted();
  return {
    keys: (await ask("KV/Range", ALL))["kvs"],
    users: (await ask("Auth/UserList"))["users"],
    roles: (await ask("Auth/RoleList"))["roles"],
    permissions: (await ask("Auth/RoleGet", { role: "\n" }))["perm"],
    leases: sorted((await ask("Lease/LeaseLeases"))["leases"]),
    alarms: sorted((await ask("Maintenance/Alarm"))["alarms"]),
  };
}

async function quorate(...words: string[]): Promise<void> {
  const { code, stderr } = await run([...commandOf("quorate"), ...words], { timeoutMs: 120_000 });
  assert.equal(code, 0, stderr);
}

async function restart(cluster: Cluster, member: Member): Promise<object> {
  cluster.restart(member);
  return await withClient(member, async (client) => {
    await until("the member serves", 90_000, () =>
      client.call("KV/Range", { key: KEYS[0] }).then(Boolean, () => false),
    );
    return await stateOf(client);
  });
}

it("what a member accepts is the same after a restart, and after a backup and a restore", async () => {
  await withMembers(1, [], async (cluster) => {
    const member = cluster.member(0);
    const refused: string[] = [];
    const before = await withClient(member, async (client) => {
      for (const [name, request] of requests())
        await client.call(name, request, 30_000).catch((error) => refused.push(error.details));
      return await stateOf(client);
    });
    await member.stop("SIGTERM");
    assert.deepEqual(await restart(cluster, member), before);

    const file = join(cluster.folder, "backup.db");
    await quorate("snapshot", "save", file, `--endpoints=${member.endpoint}`);
    await member.stop("SIGKILL");
    rmSync(member.dataDir, { recursive: true });
    await quorate("snapshot", "restore", file, ...restoreFlags(member), "--keep-revision");
    assert.deepEqual(await restart(cluster, member), before);

    assert.equal(refused.filter((text) => /name has more than 32768 bytes/.test(text)).length, 4);
    assert.equal(refused.filter((text) => /type of an alarm/.test(text)).length, 4);
  });
});

/**
 * A transaction whose innermost message is as deep as a request may be. In a log entry it is one level deeper.
 * The deep operation is replaced by a put that follows it in the same `oneof`, so no limit of operations applies.
 */
function deepestTxn(): Buffer {
  const [success, requestPut, requestTxn] = [0x12, 0x12, 0x22];
  const wrap = (tag: number, bytes: Uint8Array): Uint8Array =>
    protobuf.Writer.create().uint32(tag).bytes(bytes).finish();
  const put = wrap(requestPut, wrap(0x0a, Buffer.from("k")));
  let op = put;
  for (let depth = 2; depth < DEPTH_MAX; depth += 2) op = wrap(requestTxn, wrap(success, op));
  return Buffer.from(wrap(success, Buffer.concat([op, put])));
}

it("a request that could not be decoded from the log does not get there", async () => {
  await withMembers(1, [], async (cluster) => {
    const member = cluster.member(0);
    const raw = new Client(member.endpoint, credentials.createInsecure());
    using _ = { [Symbol.dispose]: () => raw.close() };
    const same = (bytes: Buffer): Buffer => bytes;
    const errorOf = (path: string, bytes: Buffer): Promise<string> =>
      new Promise((resolve) => {
        const options = { deadline: Date.now() + 30_000 };
        raw.makeUnaryRequest(path, same, same, bytes, options, (error) => resolve(String(error)));
      });
    assert.match(await errorOf(KV.txn.path, deepestTxn()), /too many operations/);
    const cutShort = Buffer.of(0x0a, 5);
    for (const service of [Auth, Members, KV, Lease, Maintenance])
      for (const { path } of Object.values(service).filter(({ kind }) => kind === "unary"))
        assert.doesNotMatch(await errorOf(path, cutShort), /UNAVAILABLE/, path);
    const notUtf8 = Buffer.of(0x0a, 1, 0xff);
    assert.match(await errorOf(Auth.userDelete.path, notUtf8), /invalid UTF-8/);
    await withClient(member, (client) => client.call("KV/Put", { key: KEYS[0] }, 30_000));
  });
});

it("watch IDs keep all 64 bits in each response, and the largest quota keeps its sign", async () => {
  await withMembers(1, ["--quota-backend-bytes=9223372036854775807"], async (cluster) => {
    const { clientUrl, endpoint } = cluster.member(0);
    const ids = [
      "9007199254740991",
      "9007199254740992",
      "9223372036854775807",
      "-9223372036854775808",
    ];
    const canceled = "9007199254740993";
    const body = [
      ...[...ids, canceled].map((id) => ({ create_request: { key: btoa("k"), watch_id: id } })),
      { cancel_request: { watch_id: canceled } },
    ]
      .map((request) => JSON.stringify(request))
      .join("");
    const response = await fetch(`${clientUrl}/v3/watch`, { method: "POST", body });
    const reader = (response.body ?? assert.fail())
      .pipeThrough(new TextDecoderStream())
      .getReader();
    const next = async (count: number): Promise<string[]> => {
      let text = "";
      while (text.split("\n").length <= count) text += (await reader.read()).value ?? assert.fail();
      return text.match(/(?<="watch_id":")[^"]+/g) ?? [];
    };
    assert.deepEqual(await next(6), [...ids, canceled, canceled]);
    await command(["ctl", `--endpoints=${endpoint}`, "put", "k", "v"]);
    assert.deepEqual((await next(4)).toSorted(), ids.toSorted());
    const { stdout } = await command(["ctl", `--endpoints=${endpoint}`, "watchers", "-w=json"]);
    assert.match(stdout, /"watchId": ?9007199254740991,/);
    assert.match(stdout, /"watchId": ?"9223372036854775807"/);
    await reader.cancel();
    const status = await fetch(`${clientUrl}/v3/maintenance/status`, { method: "POST" });
    assert.match(await status.text(), /"dbSizeQuota":"9\d{15,}"/);
  });
});
