/**
 * Names that users rely on stay available, unless the changelog gives the upgrade step. The record is that of the last release,
 * which has passed this test against the record before it.
 */
import assert from "node:assert/strict";
import { before, it } from "node:test";
import released from "./surface.json" with { type: "json" };
import { type Names, type Surface, surface } from "./surface.ts";

function missing(released: Names, now: Names): string[] {
  return Object.keys(released).filter((name) => !Object.hasOwn(now, name));
}

/** Names that lack some of the words that belong to them in the release. */
function reduced(released: Names, now: Names): string[] {
  return Object.entries(released)
    .filter(([name, words]) => {
      const there = new Set(["", ...(now[name] ?? "").split(" ")]);
      return now[name] === undefined || !words.split(" ").every((word) => there.has(word));
    })
    .map(([name, words]) => `${name}: ${words} -> ${now[name] ?? "missing"}`);
}

let now: Surface;
before(async () => {
  now = await surface();
});

it("flags, environment names and configuration keys exist, with their defaults", () => {
  const changed = Object.entries(released.flags).filter(([name, text]) => now.flags[name] !== text);
  assert.deepEqual(changed, []);
});

it("commands of quorate, the operator and kubectl have all their flags", () => {
  assert.deepEqual(reduced(released.commands, now.commands), []);
  assert.deepEqual(reduced(released.pluginCommands, now.pluginCommands), []);
  assert.deepEqual(missing(released.operatorFlags, now.operatorFlags), []);
});

it("metrics have their types and labels", () => {
  assert.deepEqual(reduced(released.metrics, now.metrics), []);
  assert.deepEqual(reduced(released.operatorMetrics, now.operatorMetrics), []);
});

it("HTTP routes answer with 200", () => {
  const served = Object.entries(released.routes).filter(([, status]) => status === "200");
  assert.ok(served.length > 10);
  assert.deepEqual(
    served.filter(([route]) => now.routes[route] !== "200"),
    [],
  );
});

it("chart values exist, with their defaults", () => {
  const changed = Object.entries(released.chartValues).filter(
    ([path, value]) => now.chartValues[path] !== value,
  );
  assert.deepEqual(changed, []);
});

it("custom resources have all fields and enum values, and no new required fields", () => {
  // A path that ends with "!" says that its field is required, which may be relaxed.
  const fields = Object.entries(released.resources).filter(([path]) => !path.endsWith("!"));
  assert.deepEqual(reduced(Object.fromEntries(fields), now.resources), []);
  const needed = Object.keys(now.resources).filter((path) => path.endsWith("!"));
  const added = needed.filter((path) => {
    const parent = path.slice(0, path.lastIndexOf("."));
    return Object.hasOwn(released.resources, parent) && !Object.hasOwn(released.resources, path);
  });
  assert.deepEqual(added, []);
});

it("the archiver's flags and metrics, alerts, and fields on the wire exist", () => {
  for (const part of ["archiver", "alerts", "wire"] as const)
    assert.deepEqual(missing(released[part], now[part]), []);
});

it("condition reasons, steps and annotations of the operator are still used", () => {
  assert.deepEqual(missing(released.operatorWords, now.operatorWords), []);
});
