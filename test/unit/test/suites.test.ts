/** Which command of `.ci/run` runs which test file. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { readOrder } from "../../support/runner/command-line.ts";
import { jobsOf } from "../../support/runner/jobs.ts";
import { Search } from "../../support/runner/search.ts";
import { addedBy, CHANGES, isAmong, VARIATIONS } from "../../support/runner/suites.ts";
import { ROOT, readTree } from "../../support/scan.ts";

const PATH = "test/new-folder/a.test.ts";
const SEEDED = 'import { SEED } from "../support/seed.ts";\n';
const jobsIn = (text, path = PATH) => jobsOf({ path, text });

describe("the tests of this repository", () => {
  const everyJob = readTree(["test"], /\.test\.ts$/).flatMap(jobsOf);
  const selected = (...words) => readOrder(words, everyJob).jobs;
  const regression = new Set([...selected("all"), ...selected("release")]);
  const searched = selected("search", "--minutes=60");

  it("are all where the runner finds them", () => {
    const files = readTree(["src", "node", "operator", "test"], /\.(test|spec)\.[cm]?[jt]sx?$/);
    const found = new Set(everyJob.map(({ path }) => path));
    assert.deepEqual(
      files.map(({ path }) => path).filter((path) => !found.has(path)),
      [],
    );
  });

  it("belong to `all` or `release`, except for the random faults on Kubernetes, which the search runs", () => {
    const others = everyJob.filter((job) => !regression.has(job) && !job.isQuick);
    assert.deepEqual(
      others.map(({ name }) => name),
      ["test/kubernetes/chaos.test.ts"],
    );
    assert.ok(searched.includes(others[0]));
  });

  it("that every commit runs are also part of `all`", () => {
    const all = selected("all");
    const fixed = everyJob.filter((job) => job.suite === "always" && !job.isQuick);
    assert.ok(fixed.some(({ path }) => path === "test/released/members.test.ts"));
    assert.ok(fixed.some(({ path }) => path === "test/process/acknowledged.test.ts"));
    assert.ok(fixed.every((job) => all.includes(job)));
  });

  it("that are variations have their plain case in `all`", () => {
    const pathsOf = (...words) => new Set(selected(...words).map(({ path }) => path));
    const [all, variations] = [pathsOf("all"), pathsOf("release", "variations")];
    for (const [variation, plain] of Object.entries(VARIATIONS)) {
      assert.ok(variations.has(`test/${variation}`), variation);
      assert.ok(all.has(`test/${plain}`), plain);
    }
  });

  it("that have variations of their own have a long form, which runs them", () => {
    const long = new Set(everyJob.filter(({ isLong }) => isLong).map(({ path }) => path));
    const files = readTree(["test"], /\.test\.ts$/);
    const users = files.filter(({ text }) => /^import \{.*\b(IS_LONG|variation)\b/m.test(text));
    assert.ok(users.length > 0);
    for (const { path } of users) assert.ok(long.has(path), path);
  });

  it("are searched in the simulation, the operator's model, chaos, fuzzing, and the soak", () => {
    const paths = selected("search", "--minutes=10").map(({ path }) => path);
    for (const part of ["simulation/", "model/operator/", "process/chaos/", "fuzz/", "/soak."])
      assert.ok(
        paths.some((path) => path.includes(part)),
        part,
      );
    assert.ok(!paths.includes("test/kubernetes/chaos.test.ts"));
  });

  it("that a change adds exist, and need no build of Kubernetes", () => {
    for (const { paths, adds } of CHANGES) {
      for (const path of paths) assert.ok(existsSync(join(ROOT, path)), path);
      for (const entry of adds) {
        const jobs = everyJob.filter(({ path }) => isAmong(path, [entry]));
        assert.ok(jobs.length > 0, entry);
        assert.ok(!jobs.some(({ needs }) => needs.includes("control-plane")), entry);
      }
    }
  });
});

it("a change to the chart or the Dockerfile adds its tests, and one to a member adds none", () => {
  const forChart = addedBy(["charts/quorate-operator/values.yaml"]);
  assert.ok(forChart.includes("conformance/operator/oldest-kubernetes.test.ts"));
  assert.deepEqual(addedBy(["Dockerfile"]), ["packaging/image.test.ts"]);
  assert.deepEqual(addedBy(["src/raft/raft.ts", "docs-of-another-kind"]), []);
});

it("a change to the client library adds its tests with real members and with etcd", () => {
  const added = addedBy(["src/client/update.ts"]);
  assert.deepEqual(added, [
    "process/client",
    "conformance/client-coordination.test.ts",
    "conformance/client-detours.test.ts",
    "conformance/client-shared-stream.test.ts",
  ]);
});

it("wrong arguments are rejected with the reason", () => {
  for (const [line, reason] of [
    ["search", /needs --minutes/],
    ["search --minutes=ten", /needs --minutes/],
    ["all --minutes=1", /only search/],
    ["all 3", /takes no "3"/],
    ["release sweeps", /no part "sweeps".*mutants, sweep/],
    ["al", /"al" is no test file/],
    ["--share=1", /--share/],
  ] as const)
    assert.throws(() => readOrder(line.split(" "), jobsIn("")), reason);
});

describe("a test file", () => {
  it("has a job for each part and for its long form", () => {
    const jobs = jobsIn("// @always\n// @parts 2\n// @long 1\n");
    assert.deepEqual(
      jobs.map(({ name, suite }) => name.replace(PATH, suite)),
      ["always TEST_PART=1/2", "always TEST_PART=2/2", "variations TEST_LONG=1 TEST_PART=1/1"],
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

describe("a search", () => {
  const jobs = [...jobsIn(`// @search 3\n${SEEDED}`, "slow"), ...jobsIn(SEEDED, "fast")];
  const secondsOf = ({ path }) => (path === "slow" ? 100 : 10);
  const take = (search, count) => Array.from({ length: count }, () => search.next());
  const pathsOf = (tasks) => tasks.map((task) => task?.path).toSorted((a, b) => (a < b ? -1 : 1));

  it("gives each job its turns in every round, with other seeds", () => {
    const search = new Search(jobs, secondsOf, () => 1000);
    const rounds = [take(search, 4), take(search, 4)];
    for (const round of rounds) assert.deepEqual(pathsOf(round), ["fast", "slow", "slow", "slow"]);
    assert.ok(new Set(rounds.flat().map(({ env }) => env.SEED)).size > 6);
  });

  it("starts only what can end in time", () => {
    let left = 50;
    const search = new Search(jobs, secondsOf, () => left);
    assert.deepEqual(pathsOf(take(search, 2)), ["fast", "fast"]);
    left = 5;
    assert.equal(search.next(), undefined);
  });

  it("does not repeat a file that has failed", () => {
    const search = new Search(jobs, secondsOf, () => 1000);
    search.drop("slow SEED=7");
    assert.deepEqual(pathsOf(take(search, 2)), ["fast", "fast"]);
  });
});
