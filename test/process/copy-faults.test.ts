// @needs root
/** A fault at a random byte of a snapshot never gives the receiver a wrong store. COPY_ROUNDS sets the number of copies. */
import assert from "node:assert/strict";
import { appendFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { Prng } from "../../src/base/prng.ts";
import type { Cluster } from "../support/cluster.ts";
import { SEED } from "../support/seed.ts";
import { until } from "../support/tools.ts";
import { CopyPair, FILLED_BYTES, MIB, WAIT_MS } from "./copy-pair.ts";
import { mountSmall } from "../support/small-disk.ts";

const DISK_MIB = 256;
/** More than a connection carries that has no snapshot. */
const OFFSET_MIN = 64 * 1024;

interface Round {
  readonly pair: CopyPair;
  readonly cluster: Cluster;
  readonly disk: string;
  readonly offset: number;
  readonly bit: number;
}

/** Each resolves when the fault has struck and is over. */
const FAULTS: Readonly<Record<string, (round: Round) => Promise<void>>> = {
  "a flipped bit": ({ pair, offset, bit }) =>
    pair.atByte(offset, (bytes) => bytes.writeUInt8(bytes.readUInt8(0) ^ (1 << bit), 0)),
  "a cut link": ({ pair, offset }) => pair.atByte(offset, (_, source) => source.destroy()),
  async "a full disk"({ pair, disk, offset }) {
    const { learner } = pair;
    const ballast = join(disk, "ballast");
    await pair.atByte(offset, () => {
      assert.throws(() => appendFileSync(ballast, Buffer.alloc(DISK_MIB * MIB)), /ENOSPC/);
    });
    // The member may get by with its reserve.
    const ended = /rejected snapshot|installed snapshot/;
    await until("the copy ends", WAIT_MS, () => !learner.running || learner.hasLogged(ended));
    rmSync(ballast);
    assert.ok(learner.running, learner.logTail());
  },
  async "a killed sender"({ pair, cluster, offset }) {
    await pair.atByte(offset, () => pair.leader.signal("SIGKILL"));
    await pair.leader.exited;
    cluster.restart(pair.leader);
    await pair.leader.awaitHealthy();
  },
  async "a killed receiver"({ pair, offset }) {
    await pair.atByte(offset, () => pair.learner.signal("SIGKILL"));
    await pair.learner.exited;
    pair.startLearner();
  },
};
const ROUNDS = Number(process.env["COPY_ROUNDS"] ?? Object.keys(FAULTS).length);

it("a learner gets exactly the leader's data", async (context) => {
  const small = mountSmall(DISK_MIB);
  if (typeof small === "string") return context.skip(small);
  using disk = small;
  const random = new Prng(SEED);
  const faults = Object.entries(FAULTS);
  await CopyPair.use({}, async (pair, cluster) => {
    pair.learnerDir = join(disk.path, "data");
    for (let round = 0; round < ROUNDS; round++) {
      const [what, strike] = faults[round % faults.length] ?? assert.fail();
      const offset = OFFSET_MIN + (random.bits() % (FILLED_BYTES - OFFSET_MIN));
      context.diagnostic(`seed ${SEED}, round ${round}: ${what} at byte ${offset}`);
      await pair.join();
      await strike({ pair, cluster, disk: disk.path, offset, bit: random.bits() % 8 });
      await pair.client.kv.put("round", `${round}`);
      await pair.assertSameData();
      await pair.leave();
    }
  });
});
