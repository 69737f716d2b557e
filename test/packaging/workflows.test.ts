// @needs actionlint
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { parse } from "yaml";
import { ROOT, readTree } from "../support/scan.ts";
import { readOrder } from "../support/runner/command-line.ts";
import { RELEASE_PARTS } from "../support/runner/suites.ts";
import { StandIns } from "../support/stand-ins.ts";
import { run, tool } from "../support/tools.ts";

const WORKFLOWS = readTree([".github/workflows"], /\.yaml$/);

it("actionlint accepts the workflows", async () => {
  const paths = WORKFLOWS.map(({ path }) => path);
  const { code, stdout, stderr } = await run([tool("actionlint"), ...paths], { cwd: ROOT });
  assert.equal(code, 0, stdout + stderr);
});

const commandsOf = (name) =>
  parse(WORKFLOWS.find(({ path }) => path.endsWith(`/${name}.yaml`)).text).jobs.test.strategy.matrix
    .arguments;

it("a release waits for `all`, every part of `release`, and a search, and each week runs those parts too", () => {
  const parts = Object.keys(RELEASE_PARTS).map((part) => `release ${part}`);
  assert.deepEqual(commandsOf("release"), ["all", ...parts, "search --minutes 120"]);
  assert.deepEqual(commandsOf("weekly"), parts);
});

it("the runner accepts the arguments of every workflow", () => {
  for (const line of ["nightly", "weekly", "release"].flatMap(commandsOf))
    assert.equal(readOrder(line.split(" "), []).command, line.split(" ")[0]);
});

/** Runs the workflow's own step, in which each archive holds the name of its image. */
async function publish(arm64Tag: string, pull: string) {
  const docker = `case $1 in load) echo "Loaded image: $(cat "$3")" ;; pull) ${pull} ;; esac`;
  const programs = ["bash", "cat", "sed"];
  using standIns = new StandIns({ docker, gh: '[ "$2" != view ]' }, programs);
  const { folder } = standIns;
  for (const [output, tag] of Object.entries({ release: "1", arm64: arm64Tag })) {
    mkdirSync(join(folder, output));
    writeFileSync(join(folder, output, "quorate-1-image.tar"), `r/quorate:${tag}`);
    writeFileSync(join(folder, output, "quorate-1-etcd-image.tar"), `r/etcd:${tag}`);
  }
  const { jobs } = parse(WORKFLOWS.find(({ path }) => path.endsWith("/release.yaml")).text);
  const script = jobs.publish.steps.at(-1).run.replace(".github/", join(ROOT, ".github/"));
  const env = { PATH: folder, RUNNER_TEMP: folder, IS_PRIVATE: "false", GH_TOKEN: "none" };
  const { code, stderr } = await run([tool("bash"), "-ec", script], { cwd: folder, env });
  const calls = standIns.calls().filter((call) => /imagetools|release create/.test(call));
  return {
    code,
    stderr,
    calls: calls.map((call) => call.replace(/ --verify-tag.*/, "")).toSorted(),
  };
}

it("a release publishes each image as an index of amd64 and arm64", async () => {
  const { code, stderr, calls } = await publish("1", "true");
  assert.equal(code, 0, stderr);
  assert.deepEqual(calls.slice(0, -1), [
    "docker buildx imagetools create --tag r/etcd:1 r/etcd:1-amd64 r/etcd:1-arm64",
    "docker buildx imagetools create --tag r/quorate:1 r/quorate:1-amd64 r/quorate:1-arm64",
  ]);
  assert.match(calls.at(-1), /^gh release create/);
});

it("a release is not published if an architecture is missing, or if its images need a login", async () => {
  const partial = await publish("2", "true");
  assert.deepEqual([partial.code, partial.calls], [1, []]);
  const hidden = await publish("1", "false");
  assert.match(hidden.stderr, /make the package public/);
  assert.deepEqual([hidden.code, hidden.calls.filter((call) => call.startsWith("gh"))], [1, []]);
});
