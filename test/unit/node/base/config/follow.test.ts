import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { loadConfig } from "../../../../../node/base/config/config.ts";

const follow = (...args) => loadConfig(args, {}).follow;

describe("--follow-…", () => {
  it("tell where the other cluster is and how to reach it", () => {
    const found = follow(
      "--follow-endpoints=https://a:2379,https://b:2379",
      "--follow-trusted-ca-file=ca.pem",
      "--follow-cert-file=c.pem",
      "--follow-key-file=k.pem",
      "--follow-user=root",
      "--follow-password-file=pw",
      "--follow-max-staleness=5s",
    );
    assert.deepEqual(found.endpoints, ["https://a:2379", "https://b:2379"]);
    assert.deepEqual(found.tls, {
      ca: { file: "ca.pem" },
      cert: { file: "c.pem" },
      key: { file: "k.pem" },
      serverName: undefined,
    });
    assert.deepEqual(found.user, { name: "root", passwordFile: "pw" });
    assert.equal(found.maxStalenessMs, 5_000);
  });

  it("are off by default", () => {
    const { endpoints, tls, user, maxStalenessMs } = follow();
    assert.deepEqual([endpoints, tls, user, maxStalenessMs], [[], null, null, Infinity]);
  });

  it("that are incomplete are rejected with the missing one", () => {
    const rejects = (message, ...args) => assert.throws(() => follow(...args), { message });
    rejects("--follow-cert-file needs --follow-key-file: add it", "--follow-cert-file=c");
    rejects("--follow-key-file needs --follow-cert-file: add it", "--follow-key-file=k");
    rejects("--follow-user needs --follow-password-file: add it", "--follow-user=root");
    rejects("--follow-password-file needs --follow-user: add it", "--follow-password-file=f");
    rejects("--follow-endpoints: 'http://a' must name a port", "--follow-endpoints=http://a");
  });
});
