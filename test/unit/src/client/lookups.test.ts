import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SharedLookups } from "../../../../src/client/lookups.ts";

/** Lookups that end when the test says so. */
function resolver(): { lookups: SharedLookups<string>; asked: PromiseWithResolvers<string>[] } {
  const asked: PromiseWithResolvers<string>[] = [];
  const lookups = new SharedLookups(() => {
    const answer = Promise.withResolvers<string>();
    asked.push(answer);
    return answer.promise;
  });
  return { lookups, asked };
}

describe("the lookups of a name", () => {
  it("run one at a time, however many callers give up and try again", async ({ mock }) => {
    mock.timers.enable({ apis: ["setTimeout"] });
    const { lookups, asked } = resolver();
    for (let attempt = 0; attempt < 3; attempt++) {
      const late = assert.rejects(lookups.get("a"), /the lookup of a took too long/);
      mock.timers.tick(30_000);
      await late;
    }
    const answers = Promise.all([lookups.get("a"), lookups.get("a")]);
    assert.equal(asked.length, 1);
    asked[0]?.resolve("10.0.0.1");
    assert.deepEqual(await answers, ["10.0.0.1", "10.0.0.1"]);
  });

  it("give the previous answer while they are slow or fail, until the name is gone", async ({
    mock,
  }) => {
    mock.timers.enable({ apis: ["setTimeout"] });
    const { lookups, asked } = resolver();
    const get = (meanwhile: () => void): Promise<string> => {
      const answer = lookups.get("a");
      meanwhile();
      return answer;
    };
    const fail = (code: string) => (): void =>
      asked.at(-1)?.reject(Object.assign(new Error(code), { code }));
    assert.equal(await get(() => asked.at(-1)?.resolve("old")), "old");
    assert.equal(await get(() => mock.timers.tick(500)), "old");
    assert.equal(await get(() => asked.at(-1)?.resolve("new")), "new");
    assert.equal(await get(fail("EAI_AGAIN")), "new");
    await assert.rejects(get(fail("ENOTFOUND")), /ENOTFOUND/);
    await assert.rejects(get(fail("EAI_AGAIN")), /EAI_AGAIN/);
  });
});

it("a name has a fault until it is first found, and while its last lookup has failed", async () => {
  let code = "";
  const lookups = new SharedLookups(async () => {
    if (code !== "") throw Object.assign(new Error(code), { code });
    return "address";
  });
  const faults: string[] = [];
  for (code of ["", "EAI_AGAIN", "ENOTFOUND", ""]) {
    const answer = lookups.get("a").catch(() => null);
    const during = lookups.faultOf("a");
    await answer;
    faults.push(`${during} ${lookups.faultOf("a")}`);
  }
  assert.deepEqual(faults, [
    "dnsFailing null",
    "null dnsFailing",
    "dnsFailing unknownName",
    "unknownName null",
  ]);
});
