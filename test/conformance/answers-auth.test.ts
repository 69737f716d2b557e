// @always
/** Permissions: users send the same requests to etcd and Quorate while users and roles change, and get the same responses. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Prng } from "../../src/base/prng.ts";
import { AuthRequests, type Caller, USERS } from "./support/auth-requests.ts";
import { KvRequests, Progress } from "./support/kv-requests.ts";
import { type CallOptions, TwinClient } from "./support/twin-client.ts";
import { withTwins } from "./support/twins.ts";
import { SEED as seed } from "../support/seed.ts";

const REQUESTS = Number(process.env["REQUESTS"] ?? 1_500);
/** Number of requests after which all users log in again, because passwords change and users come and go. */
const LOGIN_EVERY = 40;
const PASSWORDS = ["first", "second"];

/** Faster disks and password hashes, because neither changes a response. */
const FAST = ["--unsafe-no-fsync", "--bcrypt-cost=4"];
/** Fields that differ between members, or from one moment to the next. */
const HIDDEN = [
  "TTL",
  "token",
  "leader",
  "raftIndex",
  "raftAppliedIndex",
  "version",
  "storageVersion",
  "dbSize",
  "dbSizeInUse",
  "dbSizeQuota",
  "members",
  "hash",
];

type Tokens = Map<Caller, readonly [string, string]>;

function headersOf(tokens: Tokens, caller: Caller): (at: 0 | 1) => CallOptions {
  const pair = caller === "a stranger" ? ["wrong", "wrong"] : tokens.get(caller);
  return (at) => (pair === undefined ? {} : { metadata: { token: pair[at] ?? "" } });
}

async function logIn(twins: TwinClient, tokens: Tokens): Promise<void> {
  for (const name of USERS) {
    for (const password of PASSWORDS) {
      const [first, second] = await twins.both("Auth/Authenticate", { name, password });
      const pair = [first.response?.["token"], second.response?.["token"]];
      if (typeof pair[0] === "string" && typeof pair[1] === "string")
        tokens.set(name, [pair[0], pair[1]]);
    }
  }
}

/** Restores the root user and turns authentication on, whatever previous requests changed. */
async function enable(twins: TwinClient): Promise<void> {
  await twins.ask("Auth/UserAdd", { name: "root", password: "first" });
  await twins.ask("Auth/UserGrantRole", { user: "root", role: "root" });
  await twins.ask("Auth/AuthEnable", {});
}

describe("answers with authentication", () => {
  it(`are the same as etcd's for every user (SEED=${seed})`, async () => {
    await withTwins({ flags: FAST }, async (etcd, quorate) => {
      const twins = await TwinClient.open(etcd, quorate, HIDDEN);
      const progress = new Progress();
      const random = new Prng(seed);
      const requests = new AuthRequests(random, new KvRequests(random, progress));
      const tokens: Tokens = new Map();
      for (let at = 0; at < REQUESTS && !twins.lost; at++) {
        if (at % LOGIN_EVERY === 0) {
          await enable(twins);
          await logIn(twins, tokens);
        }
        const caller = requests.caller();
        const [name, request] = requests.next();
        const outcome = await twins.ask(name, request, headersOf(tokens, caller), caller);
        progress.follow(name, request, outcome);
      }
      twins.close();
      assert.equal(twins.differences.join("\n"), "", `SEED=${seed}`);
    });
  });
});
