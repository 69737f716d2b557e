import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  dialHost,
  hostUrl,
  isSameUrl,
  parseHostUrl,
  withoutScheme,
  withoutZone,
} from "../../../../src/base/urls.ts";

describe("a URL without its scheme", () => {
  it("is the same with TLS and without", () => {
    assert.equal(withoutScheme("http://kv-0.peers:2380"), "kv-0.peers:2380");
    assert.equal(withoutScheme("https://kv-0.peers:2380"), "kv-0.peers:2380");
    assert.equal(withoutScheme("https://[::1]:2379"), "[::1]:2379");
  });

  it("is unchanged if there is no scheme, or another one", () => {
    for (const text of ["127.0.0.1:2379", "unix://socket:2379", "see http://kv-0:2379", ""])
      assert.equal(withoutScheme(text), text);
  });

  it("keeps the rest as it is written", () => {
    assert.equal(withoutScheme("http://KV-0:2379/"), "KV-0:2379/");
    assert.notEqual(withoutScheme("http://kv-0:2379"), withoutScheme("http://kv-0:2380"));
  });
});

describe("the URL of a member", () => {
  it("may have an IPv6 address with a zone, which stays in every text but not in certificates", () => {
    const url = hostUrl("https://[FE80::01%25eth0]:2380");
    assert.equal(url.hostname, "[fe80::1%25eth0]");
    assert.equal(dialHost(url.hostname), "fe80::1%eth0");
    assert.equal(withoutZone(url.hostname), "[fe80::1]");
  });

  it("is read by Go's rules, and its host has one spelling besides the written one", () => {
    for (const [text, ...expected] of [
      ["HTTP://Etcd.1:2379", "http:", "Etcd.1:2379", "etcd.1", "2379", ""],
      ["http://1.2.3.256:80/", "http:", "1.2.3.256:80", "1.2.3.256", "80", "/"],
      [" https://u:p@Kv:443?a/#b ", "https:", "Kv:443", "kv", "443", ""],
      ["http://[0::01]", "http:", "[0::01]", "[::1]", "", ""],
      ["unix://kv:2379012345", "unix:", "kv:2379012345", "kv", "2379012345", ""],
      ["unix:///run/../q.sock", "unix:", "", "", "", "/run/../q.sock"],
    ] as const) {
      const { protocol, host, hostname, port, path } = hostUrl(text);
      assert.deepEqual([protocol, host, hostname, port, path], expected, text);
    }
    const addresses = ["[fe80::1%eth0]", "[fe80::1%25]", "[1.2.3.4]", "[::1", "::1"];
    for (const host of [...addresses, "a b", "a%zz", "a:b"])
      assert.equal(parseHostUrl(`http://${host}:2379`), null, host);
    for (const text of ["", "::1", "kv"]) assert.equal(parseHostUrl(text), null, text);
  });

  it("may also be what only a browser reads, as in earlier releases", () => {
    for (const text of ["http:kv:80", "http:/kv:80/", "http:///kv:80", "http://k%76:80"]) {
      const { hostname, port } = hostUrl(text);
      assert.deepEqual([hostname, port], ["kv", "80"], text);
    }
  });

  it("is the same as another that differs only in its spelling", () => {
    assert.ok(isSameUrl("http://Etcd.1:2380", "HTTP://etcd.1:02380/"));
    assert.ok(isSameUrl("http://[FD00:0::01]:2380", "http://[fd00::1]:2380"));
    assert.ok(isSameUrl("http://[::ffff:10.0.0.1]:2380", "http://10.0.0.1:2380"));
    for (const other of ["https://kv:2380", "http://kv:2381", "http://kv.:2380", "kv"])
      assert.ok(!isSameUrl("http://kv:2380", other), other);
    assert.ok(!isSameUrl("unix://Kv:1", "unix://kv:1"));
  });
});
