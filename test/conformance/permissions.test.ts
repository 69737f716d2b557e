/** With authentication on, each kind of caller makes every call of etcd's API, and Quorate permits or denies it as etcd does. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { Cluster, Lease, METHODS } from "../../src/api/gen/methods.ts";
import type { AnyMethod } from "../../src/api/method.ts";
import { Pki } from "../support/tls.ts";
import { newLearner, ROWS, type Row } from "../support/auth/matrix-rows.ts";
import {
  type Caller,
  DELETED,
  GuardedMember,
  INVALID,
  OK,
  prepareForGateway,
} from "./support/callers.ts";

const ETCD_METHODS = METHODS.filter(({ service }) => !service.startsWith("quorate."));

const CALLERS: Readonly<Record<string, Caller>> = {
  "no credentials": {},
  "a certificate of no user": { certificate: "probe" },
  "a certificate without a name": { certificate: null },
  "a certificate of a user": { certificate: "rita" },
  "a user without roles": { token: "noah" },
  "a user that may read": { token: "reed" },
  "a user that may write": { token: "will" },
  "a user that may read and write": { token: "rita" },
  "a user with a certificate without a name": { certificate: null, token: "rita" },
  "a user with the certificate of root": { certificate: "root", token: "noah" },
  "an invalid token": { token: INVALID },
  "an invalid token with the certificate of root": { certificate: "root", token: INVALID },
  "a deleted user": { token: DELETED },
  root: { token: "root" },
};

const JWT_CALLERS: Readonly<Record<string, Caller>> = {
  "a deleted user": { token: DELETED },
  "root before a change of roles": { token: "root", isOutdated: true },
};

interface Case {
  /** Such as `Lease/LeaseRevoke bare`. */
  readonly call: string;
  readonly caller: Caller;
  readonly via: "overGrpc" | "overGateway";
  readonly etcd: string;
  readonly quorate: string;
}

type Differences = Readonly<Record<string, (each: Case) => boolean>>;

/** The deliberate differences. Each has a row in docs/etcd-compatibility.md. */
const ALWAYS: Differences = {
  "etcd hides the error of Observe, so that a client cannot tell why it gets no leader": ({
    call,
    etcd,
    quorate,
  }) =>
    call === "Election/Observe" && etcd.endsWith("no response") && quorate.includes("etcdserver: "),
  "etcd has no reflection, which shows only the public schema": ({ call, etcd, quorate }) =>
    call.startsWith("ServerReflection/") && etcd.includes("unknown service") && quorate === OK,
};
const DIFFERENCES: Differences = {
  ...ALWAYS,
  "revoking needs a user, since no entry of the released formats is conditional on a lease without keys":
    ({ call, caller, quorate }) =>
      /^Lease\/LeaseRevoke (bare|missing)$/.test(call) &&
      caller.token === undefined &&
      (caller.certificate === "probe" || caller.certificate === null) &&
      quorate.endsWith("permission denied"),
};
const JWT_DIFFERENCES: Differences = {
  ...ALWAYS,
  "etcd checks the age of a JWT only for keys, so that one from before a new password can still manage users":
    ({ quorate }) => quorate.endsWith("revision of auth store is old"),
};

const pki = new Pki(mkdtempSync(join(tmpdir(), "permissions-")));
prepareForGateway(pki);
after(() => rmSync(pki.folder, { recursive: true }));

/** Faster disks and password hashes, because neither changes a response. */
const FLAGS = ["--unsafe-no-fsync", "--bcrypt-cost=4", "--log-level=error"];

async function answerOf(
  member: GuardedMember,
  via: Case["via"],
  caller: Caller,
  method: AnyMethod,
  row: Row,
): Promise<string> {
  const request = row.path === Cluster.memberAdd.path ? await newLearner() : row.request;
  const answer = await member[via](caller, method, request);
  if (row.destroys && answer === OK) await member.reset();
  return answer;
}

/** Fails at a difference that is not listed, and at a listed one that does not occur. */
async function compare(
  members: readonly [GuardedMember, GuardedMember],
  callers: typeof CALLERS,
  listed: Differences,
): Promise<void> {
  const unseen = new Set(Object.keys(listed));
  const unlisted: string[] = [];
  await Promise.all(members.map((member) => member.reset()));
  for (const method of ETCD_METHODS) {
    const rows = ROWS.filter(({ path }) => path === method.path);
    assert.notEqual(rows.length, 0, `${method.path} needs a row in matrix-rows.ts`);
    const ways =
      method.rest.length === 0 ? (["overGrpc"] as const) : (["overGrpc", "overGateway"] as const);
    for (const [row, via] of rows.flatMap((each) => ways.map((way) => [each, way] as const))) {
      const call = `${method.path.replace(/.*\./, "")} ${row.about}`.trimEnd();
      for (const [name, caller] of Object.entries(callers)) {
        const [etcd = "", quorate = ""] = await Promise.all(
          members.map((member) => answerOf(member, via, caller, method, row)),
        );
        // Equal errors would prove nothing if the request failed for every caller.
        if (name === "root")
          assert.ok(quorate === OK || row.allowedError?.test(quorate), `${call}: ${quorate}`);
        if (etcd === quorate) continue;
        const reason = Object.entries(listed).find(([, covers]) =>
          covers({ call, caller, via, etcd, quorate }),
        );
        if (reason === undefined)
          unlisted.push(`${call} ${via}, ${name}: etcd: ${etcd}; Quorate: ${quorate}`);
        else unseen.delete(reason[0]);
      }
    }
  }
  assert.equal(unlisted.join("\n"), "");
  assert.deepEqual([...unseen], []);
}

describe("each call with authentication on", () => {
  it("is permitted or denied as by etcd, for every kind of caller", async () => {
    await using etcd = await GuardedMember.start("etcd", pki, FLAGS);
    await using quorate = await GuardedMember.start("quorate", pki, FLAGS);
    await compare([etcd, quorate], CALLERS, DIFFERENCES);

    // The rows cannot show this, because they need a lease with keys.
    for (const member of [etcd, quorate]) {
      const keys = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
      await member.asRoot("KV/DeleteRange", keys);
      for (const certificate of ["probe", null])
        assert.equal(
          await member.overGrpc({ certificate }, Lease.leaseLeases, Buffer.alloc(0)),
          OK,
        );
    }
  });

  it("is permitted or denied as by etcd, for an outdated JWT", async () => {
    pki.replace("jwt.key", "the secret of this test");
    const flags = [
      ...FLAGS,
      `--auth-token=jwt,sign-method=HS256,priv-key=${pki.path("jwt.key")},ttl=1h`,
    ];
    await using etcd = await GuardedMember.start("etcd", pki, flags);
    await using quorate = await GuardedMember.start("quorate", pki, flags);
    await compare([etcd, quorate], JWT_CALLERS, JWT_DIFFERENCES);
  });
});
