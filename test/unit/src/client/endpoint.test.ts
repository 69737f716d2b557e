import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Endpoint } from "../../../../src/client/endpoint.ts";
import { refusingEndpoint } from "../../../support/cluster.ts";

const SETTINGS = {
  credentials: null,
  serverName: null,
  useHttpsProxy: true,
  dialTimeoutMs: 100,
  probeTimeoutMs: 100,
  silenceMs: 1_000,
};

describe("Endpoint", () => {
  it("goes on connecting when another connection takes the place of one that failed", async () => {
    using refusing = await refusingEndpoint();
    const endpoint = new Endpoint(refusing.endpoint, SETTINGS);
    const connecting = endpoint.ready(sleep(500)); // never rejects
    for (let turns = 0; turns < 120; turns++) {
      for (let turn = 0; turn < turns; turn++) await new Promise(setImmediate);
      endpoint.updateSettings(SETTINGS);
    }
    await connecting;
    endpoint.close();
  });
});
