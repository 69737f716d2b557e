/** The tracing flags, with the values that earlier releases accepted and ignored. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Config, loadConfig } from "../../../../../node/base/config/config.ts";
import { OWNED_FLAGS } from "../../../../../operator/api/owned-flags.ts";

function enabled(...args: readonly string[]): Config {
  return loadConfig(["--experimental-enable-distributed-tracing", "--name=m0", ...args], {});
}

describe("the tracing flags", () => {
  it("do nothing unless tracing is enabled", () => {
    const { tracing, warnings } = loadConfig(["--distributed-tracing-sampling-rate=-1"], {});
    assert.deepEqual([tracing, warnings], [null, []]);
  });

  it("have etcd's defaults, and name the member", () => {
    assert.deepEqual(enabled().tracing, {
      target: "localhost:4317",
      usesTls: false,
      serviceName: "etcd",
      instanceId: "m0",
      share: 0,
    });
  });

  it("take gRPC's targets and URLs", () => {
    for (const [address, target, usesTls] of [
      ["", "localhost:4317", false],
      [":80", "localhost:80", false],
      ["[::1]:4317", "[::1]:4317", false],
      ["dns:///otel.example:4317", "otel.example:4317", false],
      ["http://otel.example:4317/", "otel.example:4317", false],
      ["https://otel.example:443", "otel.example:443", true],
      ["unix:///run/otel.sock", "unix:///run/otel.sock", false],
    ] as const) {
      const { tracing } = enabled(`--distributed-tracing-address=${address}`);
      assert.deepEqual([tracing?.target, tracing?.usesTls], [target, usesTls]);
    }
  });

  it("turn tracing off, with a warning, for an address that is none", () => {
    for (const address of ["0", "-1", "a b:1", "otel.example:99999", "[:::]:1", "ftp://h:1"]) {
      const { tracing, warnings } = enabled(`--distributed-tracing-address=${address}`);
      assert.equal(tracing, null, address);
      assert.match(warnings.join(), /^tracing is off: .* must be host:port$/);
    }
  });

  it("limit the rate, with a warning", () => {
    for (const [rate, share] of [
      [-1, 0],
      [1_000_001, 1],
    ]) {
      const { tracing, warnings } = enabled(`--distributed-tracing-sampling-rate=${rate}`);
      assert.equal(tracing?.share, share);
      assert.match(warnings.join(), /is not between 0 and 1000000/);
    }
  });

  it("may be set by a QuorateCluster", () => {
    assert.doesNotMatch(OWNED_FLAGS.join(), /tracing|pprof/);
  });
});
