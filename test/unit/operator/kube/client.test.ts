// @slow
/** The client with a server that fails or hangs. What holds for healthy ones is checked in test/model/operator/contract. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import { type AddressInfo, connect } from "node:net";
import { pipeline } from "node:stream";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { afterEach, beforeEach, describe, it } from "node:test";
import { CONFIG_MAP, POD, STATEFUL_SET } from "../../../../operator/kube/resources.ts";
import type { KubeErrorCode } from "../../../../operator/kube/api.ts";
import { Credentials } from "../../../../operator/kube/credentials.ts";
import { newAuthority } from "../../../support/tls.ts";
import { configMap, rejects } from "../../../model/operator/contract/subject.ts";
import { StubServer, failure, json } from "./stub-server.ts";

const REF = { namespace: "n", name: "a" };

describe("the client", () => {
  let stub: StubServer;
  beforeEach(async () => {
    stub = new StubServer();
    await stub.listen();
  });
  afterEach(() => stub.close());

  it("reads a CA file in UTF-16", async () => {
    const path = stub.pki.path("ca.pem");
    writeFileSync(path, `\ufeff${readFileSync(path, "utf8")}`, "utf16le");
    assert.equal((await stub.client().get(CONFIG_MAP, REF)).metadata.name, "a");
  });

  it("reuses its connections: hundreds of calls, five at a time, need only a few TLS handshakes", async () => {
    const client = stub.client();
    for (let at = 0; at < 20; at++) await client.get(CONFIG_MAP, REF);
    // A new connection is opened if the previous one still receives the end of a response.
    assert.ok(stub.handshakes <= 2, `${stub.handshakes} handshakes`);
    const waiting: (() => void)[] = [];
    stub.answer = (_asked, response) => {
      waiting.push(() => json(response, 200, { metadata: { name: "a" } }));
      if (waiting.length === 5) for (const answer of waiting.splice(0)) answer();
    };
    for (let at = 0; at < 40; at++) {
      await Promise.all(Array.from({ length: 5 }, () => client.get(CONFIG_MAP, REF)));
    }
    assert.ok(stub.handshakes <= 12, `${stub.handshakes} handshakes`);
    assert.equal(stub.namespace, "ops");
    const headers = stub.asked[0]?.headers;
    assert.deepEqual(
      [headers?.authorization, headers?.["user-agent"]],
      ["Bearer first", "quorate-operator/test"],
    );
  });

  it("checks the certificate for a tls-server-name that is an IP address", async () => {
    await stub.client({}, { "tls-server-name": "127.0.0.1" }).get(CONFIG_MAP, REF);
    const wrong = stub.client({}, { "tls-server-name": "127.0.0.9" });
    await rejects(wrong.get(CONFIG_MAP, REF), "unavailable", /127\.0\.0\.9/);
  });

  it("tunnels through a proxy with TLS and an IP address, which also offers HTTP/2", async (context) => {
    const trusted = getCACertificates();
    setDefaultCACertificates([stub.pki.trusted]);
    context.after(() => setDefaultCACertificates(trusted));
    const { certificate: cert, key } = stub.pki.server;
    const proxy = createSecureServer({ cert, key, allowHTTP1: true });
    const versions: string[] = [];
    proxy.on("connect", ({ url, httpVersion }, socket) => {
      versions.push(httpVersion);
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      pipeline(socket, connect(Number(url.split(":")[1]), "127.0.0.1"), socket, () => {});
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    context.after(() => void proxy.close());
    const url = `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    await stub.client({}, { "proxy-url": url }).get(CONFIG_MAP, REF);
    assert.deepEqual(versions, ["1.1"]);
  });

  it("reads a rejected token again, and repeats the call once", async () => {
    const client = stub.client();
    await client.get(CONFIG_MAP, REF);
    stub.answer = ({ headers }, response) => {
      if (headers.authorization === "Bearer second")
        json(response, 200, { metadata: { name: "a" } });
      else json(response, 401, failure(401, "Unauthorized", "Unauthorized"));
    };
    stub.setToken("second");
    await client.create(CONFIG_MAP, configMap("n", "a"));
    assert.deepEqual(
      stub.asked.map(({ headers }) => headers.authorization),
      ["Bearer first", "Bearer first", "Bearer second"],
    );
    assert.equal(stub.asked[2]?.body, stub.asked[1]?.body);
    stub.answer = (_asked, response) =>
      json(response, 401, failure(401, "Unauthorized", "Unauthorized"));
    stub.asked.length = 0;
    await rejects(client.get(CONFIG_MAP, REF), "unauthorized");
    assert.equal(stub.asked.length, 2);
  });

  it("trusts a new CA as soon as its file was replaced", async () => {
    const client = stub.client();
    await client.get(CONFIG_MAP, REF);
    stub.pki.authority = newAuthority("another root");
    stub.pki.renew();
    await stub.restart();
    const error = await rejects(client.get(CONFIG_MAP, REF), "unavailable", /certificate/);
    assert.equal(error.status, 0);
    stub.pki.writeTrusted(stub.pki.authority.certificate);
    await stub.time.run(11_000);
    await client.get(CONFIG_MAP, REF);
  });

  it("ends a call without a response at its deadline, and serves later ones", async () => {
    const client = stub.client({ timeoutMs: 500 });
    stub.answer = () => {};
    const error = await rejects(
      client.list(CONFIG_MAP, { namespace: "n" }),
      "timeout",
      /^list configmaps: no response within 500 ms$/,
    );
    assert.equal(error.status, 0);
    // Headers without a complete body are not a response either.
    stub.answer = (_asked, response) => {
      response.writeHead(200, { "content-type": "application/json" });
      response.write('{"metadata":');
    };
    await rejects(client.get(CONFIG_MAP, REF), "timeout");
    stub.answer = (_asked, response) => json(response, 200, { metadata: { name: "a" } });
    await client.get(CONFIG_MAP, REF);
    assert.deepEqual(
      stub.reports.map(({ verb, status }) => [verb, status]),
      [
        ["list", 0],
        ["get", 200],
        ["get", 200],
      ],
    );
  });

  it("repeats a read if its connection was closed, but never a write", async () => {
    const client = stub.client();
    let broken = 1;
    stub.answer = (_asked, response, socket) => {
      if (broken-- > 0) socket.destroy();
      else json(response, 200, { metadata: { name: "a" } });
    };
    await client.get(CONFIG_MAP, REF);
    assert.equal(stub.asked.length, 2);
    broken = 1;
    await rejects(
      client.create(CONFIG_MAP, configMap("n", "a")),
      "unavailable",
      /^cannot reach the API server: /,
    );
    assert.equal(stub.asked.length, 3);
    broken = 2;
    await rejects(client.get(CONFIG_MAP, REF), "unavailable");
  });

  it("rejects with the server's message, its status, and the time to wait", async () => {
    const client = stub.client();
    const table: readonly (readonly [number, string, KubeErrorCode])[] = [
      [400, "BadRequest", "invalid"],
      [403, "Forbidden", "forbidden"],
      [409, "Conflict", "conflict"],
      [409, "AlreadyExists", "alreadyExists"],
      [410, "Expired", "expired"],
      [415, "UnsupportedMediaType", "invalid"],
      [422, "Invalid", "invalid"],
      [429, "TooManyRequests", "tooManyRequests"],
      [500, "InternalError", "internal"],
      [500, "ServerTimeout", "timeout"],
      [503, "ServiceUnavailable", "unavailable"],
      [504, "Timeout", "timeout"],
    ];
    for (const [status, reason, code] of table) {
      stub.answer = (_asked, response) =>
        json(response, status, failure(status, reason, `because of ${reason}`, { name: "a" }));
      const error = await rejects(client.create(CONFIG_MAP, configMap("n", "a")), code);
      assert.deepEqual(
        [error.message, error.status, error.retryAfter, error.object],
        [`because of ${reason}`, status, null, "a"],
      );
    }
    stub.answer = (_asked, response) =>
      json(response, 429, failure(429, "TooManyRequests", "slower"), { "retry-after": "3" });
    assert.equal((await rejects(client.evict(REF), "tooManyRequests")).retryAfter, 3);
    stub.answer = (_asked, response) =>
      json(response, 500, failure(500, "ServerTimeout", "later", { retryAfterSeconds: 2 }));
    assert.equal((await rejects(client.get(CONFIG_MAP, REF), "timeout")).retryAfter, 2);
    stub.answer = (_asked, response) =>
      void response.writeHead(503, { "content-type": "text/html" }).end("<h1>a proxy's page</h1>");
    await rejects(client.get(CONFIG_MAP, REF), "unavailable", /^<h1>a proxy's page<\/h1>$/);
    stub.answer = (_asked, response) =>
      void response.writeHead(200, { "content-type": "application/json" }).end("{");
    await rejects(client.get(CONFIG_MAP, REF), "internal", /is not valid JSON/);
  });

  it('treats "not found" as an absent object only if it is about this object', async () => {
    const client = stub.client();
    const absent = (name: string): object =>
      failure(404, "NotFound", `configmaps "${name}" not found`, { name });
    stub.answer = (_asked, response) => json(response, 404, absent("a"));
    assert.equal(await client.get(CONFIG_MAP, REF), null);
    assert.equal(await client.delete(CONFIG_MAP, REF), false);
    stub.answer = (_asked, response) => json(response, 404, absent("b"));
    await rejects(client.get(CONFIG_MAP, REF), "notFound");
    stub.answer = (_asked, response) => void response.writeHead(404).end("404 page not found");
    await rejects(client.get(CONFIG_MAP, REF), "notFound", /404 page not found/);
    await rejects(client.delete(CONFIG_MAP, REF), "notFound");
  });

  it("reads a list again in one page if its revision was compacted between two pages", async () => {
    const client = stub.client();
    const item = (name: string): object => ({ metadata: { name, managedFields: [{}] } });
    stub.answer = ({ query }, response) => {
      const from = query.get("continue");
      if (from !== null) json(response, 410, failure(410, "Expired", "too old"));
      else if (query.has("limit"))
        json(response, 200, {
          metadata: { resourceVersion: "5", continue: "next" },
          items: [item("old")],
        });
      else
        json(response, 200, { metadata: { resourceVersion: "9" }, items: [item("a"), item("b")] });
    };
    const { items, resourceVersion } = await client.list(CONFIG_MAP, {
      namespace: null,
      labelSelector: "x in (y)",
    });
    assert.deepEqual(items, [
      { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "a" } },
      { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "b" } },
    ]);
    assert.equal(resourceVersion, "9");
    const queries = stub.asked.map(
      ({ path, query }) =>
        `${path} ${query.get("limit")} ${query.get("continue")} ${query.get("labelSelector")}`,
    );
    assert.deepEqual(queries, [
      "/api/v1/configmaps 500 null x in (y)",
      "/api/v1/configmaps 500 next x in (y)",
      "/api/v1/configmaps null null x in (y)",
    ]);
  });

  it("sends each request in the form that the API server expects", async () => {
    const client = stub.client();
    stub.answer = (_asked, response) => json(response, 200, { metadata: { name: "a" } });
    const object = configMap("n", "a");
    await client.apply(CONFIG_MAP, object);
    await client.applyStatus(STATEFUL_SET, object);
    await client.mergePatch(CONFIG_MAP, REF, { data: null });
    await client.delete(POD, REF, {
      preconditions: { uid: "u" },
      propagation: "Foreground",
      gracePeriodSeconds: 5,
    });
    await client.evict(REF, { uid: "u" });
    const said = stub.asked.map(
      ({ method, path, query, headers }) =>
        `${method} ${path}?${query.toString()} ${headers["content-type"]}`,
    );
    assert.deepEqual(said, [
      "PATCH /api/v1/namespaces/n/configmaps/a?fieldManager=quorate-operator&force=true application/apply-patch+yaml",
      "PATCH /apis/apps/v1/namespaces/n/statefulsets/a/status?fieldManager=quorate-operator&force=true application/apply-patch+yaml",
      "PATCH /api/v1/namespaces/n/configmaps/a?fieldManager=quorate-operator application/merge-patch+json",
      "DELETE /api/v1/namespaces/n/pods/a? application/json",
      "POST /api/v1/namespaces/n/pods/a/eviction? application/json",
    ]);
    assert.deepEqual(JSON.parse(stub.asked[3]?.body ?? ""), {
      apiVersion: "v1",
      kind: "DeleteOptions",
      preconditions: { uid: "u" },
      propagationPolicy: "Foreground",
      gracePeriodSeconds: 5,
    });
    assert.deepEqual(
      (JSON.parse(stub.asked[4]?.body ?? "") as { deleteOptions: object }).deleteOptions,
      { preconditions: { uid: "u" } },
    );
  });

  it("streams a log until its signal is aborted", async () => {
    const client = stub.client();
    stub.answer = (_asked, response) => {
      response.writeHead(200, { "content-type": "text/plain" });
      response.write("one\n");
    };
    const stop = new AbortController();
    const lines: string[] = [];
    for await (const chunk of client.logs(
      REF,
      { follow: true, container: "c", tailLines: 2 },
      stop.signal,
    )) {
      lines.push(Buffer.from(chunk).toString());
      stop.abort();
    }
    assert.deepEqual(lines, ["one\n"]);
    assert.equal(stub.asked[0]?.query.toString(), "container=c&follow=true&tailLines=2");
  });

  it("rejects an unusable kubeconfig as a configuration error", () => {
    const path = stub.pki.path("broken");
    const opens = (text: string): Credentials => {
      writeFileSync(path, text);
      return new Credentials({ kubeconfig: path }, stub.time);
    };
    const refused = { name: "QuorateError", code: "configuration" };
    assert.throws(() => opens("{"), refused);
    assert.throws(() => opens("{}"), refused);
    const plain =
      '{"clusters":[{"name":"c","cluster":{"server":"http://1.2.3.4"}}],"users":[],"contexts":[{"name":"x","context":{"cluster":"c","user":"u"}}],"current-context":"x"}';
    assert.throws(() => opens(plain), { ...refused, message: /no TLS/ });
    assert.throws(() => new Credentials({ kubeconfig: stub.pki.path("none") }, stub.time), refused);
  });
});
