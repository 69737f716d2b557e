// @needs etcd
/** Members log who changed a user, a role, or the state of authentication. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import type { Fields } from "../support/client.ts";
import type { Member } from "../support/cluster.ts";
import { tool, until } from "../support/tools.ts";
import { ask, withClient, withMembers } from "../support/members.ts";

const WAIT_MS = 60_000;
const ODD_NAME = 'a"\n{b}';

function changesOf({ logFile }: Member): Fields[] {
  const lines = readFileSync(logFile, "utf8").split("\n").slice(0, -1);
  return lines
    .filter((line) => line.includes('"msg":"changed access"'))
    .map((line) => JSON.parse(line) as Fields);
}

function essenceOf(line: Fields): Fields {
  const common = ["level", "ts", "msg", "index", "authRevision"];
  return Object.fromEntries(Object.entries(line).filter(([name]) => !common.includes(name)));
}

/** The arguments of etcdctl, and the fields of the line besides `change` and `caller`. Null if nothing changes. */
const AS_ADMIN: readonly (readonly [readonly string[], Fields | null])[] = [
  [["user", "add", `${ODD_NAME}:hunter2`], { user: ODD_NAME }],
  [["role", "add", "web"], { role: "web" }],
  [
    ["role", "grant-permission", "web", "readwrite", "wéb/", "--prefix"],
    { role: "web", permission: "readwrite", key: "wéb/", rangeEnd: "wéb0" },
  ],
  [["user", "grant-role", ODD_NAME, "web"], { user: ODD_NAME, role: "web" }],
  [["user", "grant-role", ODD_NAME, "web"], null],
  [["user", "revoke-role", ODD_NAME, "web"], { user: ODD_NAME, role: "web" }],
  [
    ["role", "revoke-permission", "web", "wéb/", "--prefix"],
    { role: "web", key: "wéb/", rangeEnd: "wéb0" },
  ],
  [["role", "delete", "web"], { role: "web" }],
  [["user", "delete", ODD_NAME], { user: ODD_NAME }],
  [["auth", "disable"], {}],
];

describe("a change of access", () => {
  it("is logged by every member, with its caller and without a password", async () => {
    await withMembers(2, ["--bcrypt-cost=4"], async (cluster) => {
      const { endpoint } = cluster.member(0);
      const expected: Fields[] = [];
      await withClient(cluster.member(0), async (client) => {
        for (const user of ["root", "admin"]) {
          await client.call("Auth/UserAdd", { name: user, password: "first" });
          await client.call("Auth/UserChangePassword", { name: user, password: "hunter2" });
          await client.call("Auth/UserGrantRole", { user, role: "root" });
          expected.push({ change: "user add", user, caller: "" });
          expected.push({ change: "user passwd", user, caller: "" });
          expected.push({ change: "user grant-role", user, role: "root", caller: "" });
        }
        await assert.rejects(client.call("Auth/UserDelete", { name: "absent" }));
        await client.call("Auth/RoleAdd", { name: "r" });
        const perm = { key: Buffer.alloc(2_000, 0xff) };
        await client.call("Auth/RoleGrantPermission", { name: "r", perm });
        await client.call("Auth/AuthEnable", {});
        const cut = { permission: "read", keyHex: "ff".repeat(1_024), keyBytes: 2_000 };
        expected.push({ change: "role add", role: "r", caller: "" });
        expected.push({ change: "role grant-permission", role: "r", ...cut, caller: "" });
        expected.push({ change: "auth enable", caller: "" });
      });
      const flags = ["--user=admin:hunter2", "--dial-timeout=60s", "--command-timeout=60s"];
      for (const [words, fields] of AS_ADMIN) {
        await promisify(execFile)(tool("etcdctl"), [`--endpoints=${endpoint}`, ...flags, ...words]);
        const change = words.slice(0, 2).join(" ");
        if (fields !== null) expected.push({ change, ...fields, caller: "admin" });
      }
      for (const member of cluster.members) {
        await until("the last line", WAIT_MS, () => changesOf(member).length >= expected.length);
        assert.deepEqual(changesOf(member).map(essenceOf), expected);
        assert.doesNotMatch(member.log(), /hunter2|\$2[ab]\$|JDJ[hi]J/);
      }
    });
  });

  it("is marked when a member applies it again after a crash", async () => {
    await withMembers(1, [], async (cluster) => {
      const member = cluster.member(0);
      const addRole = async (name: string): Promise<void> => {
        await ask(member, "Auth/RoleAdd", { name });
      };
      await addRole("before");
      await member.stop("SIGKILL");
      const linesBefore = changesOf(member).length;
      await cluster.bounce(member);
      await addRole("after");
      await until("the line", WAIT_MS, () => changesOf(member).at(-1)?.["role"] === "after");
      // The store may have had the first change already, which is then not applied again.
      for (const { role, replayed } of changesOf(member).slice(linesBefore))
        assert.equal(replayed, role === "before" ? true : undefined);
    });
  });
});
