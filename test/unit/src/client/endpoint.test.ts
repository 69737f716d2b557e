import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connectivityState } from "@grpc/grpc-js";
import { Endpoint } from "../../../../src/client/endpoint.ts";
import { refusingEndpoint } from "../../../support/cluster.ts";
import { until } from "../../../support/tools.ts";

const SETTINGS = {
  credentials: null,
  serverName: null,
  useHttpsProxy: true,
  dialTimeoutMs: 100,
  probeTimeoutMs: 100,
  silenceMs: 1_000,
};

describe("Endpoint", () => {
  it("fails a health check after it was closed", async () => {
    using refusing = await refusingEndpoint();
    const endpoint = new Endpoint(refusing.endpoint, SETTINGS);
    endpoint.close();
    assert.equal(await endpoint.probe(), false);
  });

  it("stops connecting when it is closed while it reads why a connection failed", async () => {
    using refusing = await refusingEndpoint();
    const endpoint = new Endpoint(refusing.endpoint, SETTINGS);
    const state = () => endpoint.client.getChannel().getConnectivityState(true);
    await until(
      "the connection fails",
      30_000,
      () => state() === connectivityState.TRANSIENT_FAILURE,
    );
    const connecting = endpoint.ready(new Promise(() => {}));
    endpoint.close();
    await assert.doesNotReject(connecting);
  });

  it("goes on connecting when another connection takes the place of one that failed", async () => {
    using refusing = await refusingEndpoint();
    const endpoint = new Endpoint(refusing.endpoint, SETTINGS);
    const connecting = endpoint.ready(sleep(500)); // never rejects
    for (let iterations = 0; iterations < 120; iterations++) {
      for (let iteration = 0; iteration < iterations; iteration++) await new Promise(setImmediate);
      endpoint.updateSettings(SETTINGS);
    }
    await connecting;
    endpoint.close();
  });
});
