import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readTree } from "../conventions/scan.ts";
import { jobsOf, QUICK_FOLDERS } from "../../support/runner/jobs.ts";
import {
  NEAREST_SECONDS,
  planCommit,
  planShards,
  SHARES,
  shareOf,
} from "../../support/runner/plan.ts";
import { readKeptSeeds, readRecords } from "../../support/runner/records.ts";

const PATH = "test/new-folder/a.test.ts";
const jobsIn = (text, path = PATH) => jobsOf({ path, text }, []);

describe("the tests of this repository", () => {
  const files = readTree(["src", "node", "operator", "test"], /\.test\.[cm]?[jt]sx?$/);
  const kept = readKeptSeeds();
  const jobs = files
    .filter(({ path }) => path.endsWith(".ts"))
    .flatMap((file) => jobsOf(file, kept));
  const planned = planShards(jobs, readRecords());

  it("all run within one round of shares, wherever it begins", () => {
    for (let first = 100; first < 100 + SHARES; first++) {
      const heights = Array.from({ length: SHARES }, (_, at) => first + at);
      const ran = heights.flatMap((height) => planCommit(planned, shareOf(height), []));
      const paths = new Set(ran.map(({ path }) => path));
      const isQuick = (path) =>
        QUICK_FOLDERS.some((each) => path.startsWith(`test/${each}/`)) && path.endsWith(".ts");
      assert.deepEqual(
        files.map(({ path }) => path).filter((path) => !paths.has(path) && !isQuick(path)),
        [],
      );
      assert.deepEqual(
        planned.filter((job) => job.when !== "long" && !ran.includes(job)),
        [],
      );
    }
  });

  it("keep their shares when a file is added", () => {
    const records = new Map(planned.map((job) => [job.name, job]));
    const later = planShards([...jobsIn("", "test/kubernetes/a.test.ts"), ...jobs], records);
    const moved = later.filter(({ name, shard }) => records.get(name)?.shard !== shard);
    assert.deepEqual(
      moved.map(({ name }) => name),
      ["test/kubernetes/a.test.ts"],
    );
  });

  it("include the file of every kept seed", () => {
    assert.deepEqual(
      kept.filter((each) => !files.some(({ path }) => path === each.job.split(" ")[0])),
      [],
    );
  });
});

describe("a test file", () => {
  it("has a job for each part, for network threads, for its long form, and for each kept seed", () => {
    const text = "// @always\n// @parts 2\n// @threads\n// @long 1\n";
    const jobs = jobsOf({ path: PATH, text }, [
      { job: PATH, seed: "7" },
      { job: `${PATH} TEST_LONG=1 TEST_PART=1/1`, seed: "8" },
    ]);
    assert.deepEqual(
      jobs.map(({ name, when }) => name.replace(PATH, when)),
      [
        "always TEST_PART=1/2",
        "always TEST_PART=2/2",
        "share QUORATE_NETWORK_THREADS=2",
        "long TEST_LONG=1 TEST_PART=1/1",
        "share SEED=7",
        "long TEST_LONG=1 TEST_PART=1/1 SEED=8",
      ],
    );
  });

  it("needs what its folder needs and what it declares, with either line ending", () => {
    for (const end of ["\n", "\r\n"]) {
      const [job] = jobsIn(`// @needs root, helm${end}`, "test/conformance/a.test.ts");
      assert.deepEqual(job.needs, ["etcd", "root", "helm"]);
    }
  });

  it("is rejected if it has an unknown tag or value", () => {
    assert.throws(() => jobsIn("// @need root"), /a\.test\.ts.*the tags are needs/);
    assert.throws(() => jobsIn("// @needs rot"), /must match.*root/);
    assert.throws(() => jobsIn("// @parts 0"), /must match/);
    assert.throws(() => jobsIn("// @needs root\n// @needs etcd"), /twice/);
  });
});

it("a commit also runs the nearest tests that fit the budget", () => {
  const seconds = { first: NEAREST_SECONDS - 1, slow: 2, quick: 1, far: 0 };
  const records = new Map(
    Object.keys(seconds).map((name) => [name, { shard: 2, seconds: seconds[name] }]),
  );
  const planned = planShards(
    Object.keys(seconds).flatMap((name) => jobsIn("", name)),
    records,
  );
  assert.deepEqual(
    planCommit(planned, 1, ["first", "slow", "quick"]).map(({ name }) => name),
    ["first", "quick"],
  );
});
