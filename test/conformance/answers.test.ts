// @always
/** Sends generated requests to etcd and Quorate, in the same order on new clusters, and compares the responses. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Prng } from "../../src/base/prng.ts";
import { KvRequests, Progress } from "./support/kv-requests.ts";
import { TwinClient } from "./support/twin-client.ts";
import { withTwins } from "./support/twins.ts";
import { SEED as seed } from "../support/seed.ts";

const REQUESTS = Number(process.env["REQUESTS"] ?? 2_000);

/** Faster writes, because durability does not change a response. */
const FAST = ["--unsafe-no-fsync"];

describe("answers", () => {
  it(`of KV, leases and hashes are the same as etcd's, and so is the data afterwards (SEED=${seed})`, async () => {
    await withTwins({ flags: FAST }, async (etcd, quorate) => {
      const twins = await TwinClient.open(etcd, quorate, ["TTL"]);
      const progress = new Progress();
      const requests = new KvRequests(new Prng(seed), progress);
      while (twins.asked < REQUESTS && !twins.lost) {
        const [name, request] = requests.next();
        progress.follow(name, request, await twins.ask(name, request));
        if (twins.asked % 50 !== 0) continue;
        await twins.ask("KV/Range", { key: Buffer.of(0), rangeEnd: Buffer.of(0) });
        await twins.ask("Maintenance/HashKV", {});
      }
      twins.close();
      assert.equal(twins.differences.join("\n"), "", `SEED=${seed}`);
    });
  });
});
