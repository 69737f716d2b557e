import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Environment, proxyFor } from "../../../../src/client/proxy.ts";

function chosen(environment: Environment, useHttpsProxy = true): string | undefined {
  return proxyFor("kv.test", 2379, environment, useHttpsProxy)?.host;
}

function isDirect(host: string, exceptions: string): boolean {
  return proxyFor(host, 2379, { HTTPS_PROXY: "p:1", NO_PROXY: exceptions }, true) === null;
}

describe("the proxy of a connection", () => {
  it("is that of HTTPS_PROXY, in upper case before lower case, and never that of HTTP_PROXY", () => {
    assert.equal(chosen({ HTTPS_PROXY: "upper:1", https_proxy: "lower:1" }), "upper");
    assert.equal(chosen({ HTTPS_PROXY: "", https_proxy: "lower:1" }), "lower");
    assert.equal(chosen({ HTTP_PROXY: "a:1", http_proxy: "b:1", ALL_PROXY: "c:1" }), undefined);
    assert.equal(chosen({ HTTPS_PROXY: "a:1", no_proxy: "kv.test" }), undefined);
    assert.equal(chosen({ HTTPS_PROXY: "a:1", NO_PROXY: "other", no_proxy: "kv.test" }), "a");
    assert.equal(chosen({ HTTPS_PROXY: "a:1" }, false), undefined);
  });

  it("is that of grpc_proxy before all others", () => {
    const environment = {
      grpc_proxy: "own:1",
      no_grpc_proxy: "/",
      HTTPS_PROXY: "a:1",
      NO_PROXY: "*",
    };
    assert.equal(chosen(environment), "own");
    assert.equal(chosen(environment, false), "own");
  });

  it("is read from a URL, or from a host and a port", () => {
    const read = (url: string): unknown => proxyFor("kv.test", 2379, { HTTPS_PROXY: url }, true);
    assert.deepEqual(read("p:3128"), { host: "p", port: 3128, login: null });
    assert.deepEqual(read("http://p/"), { host: "p", port: 80, login: null });
    assert.deepEqual(read("http://a:b%40c@[::1]:8"), { host: "[::1]", port: 8, login: "a:b@c" });
    assert.deepEqual(read("a@p:8"), { host: "p", port: 8, login: "a:" });
    assert.equal(read("http://"), null);
  });

  it("is not used for loopback", () => {
    for (const host of ["localhost", "127.0.0.1", "127.9.9.9", "::1", "::ffff:127.0.0.1"])
      assert.ok(isDirect(host, ""), host);
  });

  const cases: [exceptions: string, direct: string[], proxied: string[]][] = [
    ["*", ["a.test", "10.0.0.1"], []],
    ["kv.test", ["kv.test", "a.KV.test"], ["mykv.test", "kv.test.org"]],
    [".kv.test", ["a.kv.test"], ["kv.test"]],
    ["*.kv.test", ["a.kv.test"], ["kv.test"]],
    [" A.test , b.test,,", ["a.test", "b.test"], ["c.test", "c.test."]],
    ["a.test:2379,b.test:2380", ["a.test"], ["b.test"]],
    ["10.0.0.1,10.0.0.2:2379,10.0.0.3:1", ["10.0.0.1", "10.0.0.2"], ["110.0.0.1", "10.0.0.3"]],
    ["0.1,10.*", [], ["10.0.0.1"]],
    ["10.1.2.3/16,fd00::/8", ["10.1.9.9", "fd12::1"], ["10.2.0.1", "fe00::1", "a.test"]],
    ["fd00:0::1,[fd00::2]:2379,[fd00::3]:1", ["fd00::1", "fd00::2"], ["fd00::3"]],
    ["10.0.0.0/33,/,:2379,a/8", [], ["10.0.0.1", "a"]],
  ];
  for (const [exceptions, direct, proxied] of cases) {
    it(`is not used for the hosts in NO_PROXY=${exceptions}, and only for those`, () => {
      const found = [...direct, ...proxied].filter((host) => isDirect(host, exceptions));
      assert.deepEqual(found, direct);
    });
  }
});
