/** This release and 0.5.0 take turns on one store, and each stops its conversions at a random step. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import type { Backend } from "../../src/backend/backend.ts";
import { openStore } from "../../src/backend/open-store.ts";
import { Prng } from "../../src/base/prng.ts";
import { NO_RELEASED_BUILD, unpackReleasedBuild } from "../support/released-build.ts";
import { SEED } from "../support/seed.ts";
import { assertHolds, del, type Model, put } from "../support/store-model.ts";

const TURNS = 60;
const valueFileBytes = 32 * 1024;

function largeInFiles(store: Backend, model: Model): boolean[] {
  const large = [...model].filter(([, { length }]) => length > 1_100);
  return large.map(([main]) => store.values.sizeOf(main, 0) >= 0);
}

async function tidyFor(store: Backend, steps: number): Promise<void> {
  let left = steps;
  const pause = async (): Promise<void> => {
    if (left-- === 0) throw new Error("interrupted");
  };
  await store.tidy(pause).catch((error: Error) => assert.match(error.message, /interrupted/));
}

it(
  `each opens what the other has left, in the middle of a conversion either way (seed ${SEED})`,
  { skip: NO_RELEASED_BUILD },
  async () => {
    using build = unpackReleasedBuild("f4af8784");
    const released = (await import(join(build.folder, "src/backend/open-store.ts"))) as {
      openStore(directory: string, options: object): Promise<Backend>;
    };
    using folder = mkdtempDisposableSync(join(tmpdir(), "conversion-"));
    const random = new Prng(SEED);
    const model: Model = new Map();
    const leftHalfway = { released: 0, current: 0 };
    let main = 0;
    for (let turn = 0; turn < TURNS; turn++) {
      const who = turn % 2 === 0 ? "released" : "current";
      const usesValueFiles = random.chance(0.2);
      const store = await (who === "released"
        ? released.openStore(folder.path, { valueFileBytes, usesValueFiles })
        : openStore(folder.path, { valueFileBytes }));
      store.values.pauseConversion(false);
      await assertHolds(store, model);
      const dead = [...model.keys()].filter(() => random.chance(0.1));
      const sizes = Array.from({ length: 15 }, () => random.between(1, 6_000));
      await store.commit([
        ...sizes.map((size) => put(model, ++main, size)),
        ...dead.map((each) => del(model, each)),
      ]);
      await tidyFor(store, random.between(0, who === "released" ? 16 : 6));
      await assertHolds(store, model);
      if (new Set(largeInFiles(store, model)).size === 2) leftHalfway[who]++;
      await store.flush();
      await store.close();
    }
    assert.ok(leftHalfway.released > 0 && leftHalfway.current > 0, JSON.stringify(leftHalfway));
    const store = await openStore(folder.path, { valueFileBytes });
    store.values.pauseConversion(false);
    await store.tidy();
    assert.ok(store.values.isConverted && largeInFiles(store, model).every(Boolean));
    await assertHolds(store, model);
    await store.close();
  },
);
