/**
 * The HTTP server of `quorate ctl console`, a read-only web page about a cluster. It serves the page's files, JSON under /api/,
 * and a stream of changes at /api/changes.
 *
 * It reads with the credentials of whoever started it, so it listens only on loopback, and its token keeps out the machine's
 * other users and other sites. The token is not a cookie, which a browser would send to every port.
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { QuorateError } from "../../src/base/errors.ts";
import { isSameSecret } from "../../src/base/secrets.ts";
import { toClientError } from "../../src/client/error.ts";
import { KnownLeases } from "../../src/reports/key-tree.ts";
import { printable } from "../../src/reports/report.ts";
import { answer, isRoute, Query, type Sources, type Viewer } from "./answers.ts";
import type { Failure } from "./api.ts";
import { type Asset, loadAssets } from "./assets.ts";
import { sendChanges } from "./changes.ts";
import { DeniedError, Rights } from "./rights.ts";
import { UndecodedError, Values } from "./values.ts";

const API_PREFIX = "/api/";
const WATCHES_MAX = 16;
const WATCH_START_MS = 10_000;
/** The limit for concurrent requests, not counting watches. A browser sends six at a time. */
const REQUESTS_MAX = 32;
/**
 * The allowed values of the Host header. Other names are rejected, because a foreign site could resolve its own name to this
 * machine. Any port is allowed, since the port of a tunnel may differ.
 */
const LOCAL_HOST = /^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/i;
const HEADERS = {
  "content-security-policy":
    "default-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cache-control": "no-store",
};
/** Keep a browser from rendering a stored value. */
const DOWNLOAD_HEADERS = {
  "content-type": "application/octet-stream",
  "content-disposition": "attachment",
};

export class ConsoleServer implements AsyncDisposable {
  readonly #sources: Sources;
  readonly #assets: ReadonlyMap<string, Asset>;
  readonly #token: string = randomBytes(16).toString("hex");
  readonly #server: Server = createServer(
    (request, response) => void this.#serve(request, response),
  );
  #watches = 0;
  #requests = 0;

  /** Starts the server. A `port` of 0 means any free port. Rejects with the system's error if the server cannot listen. */
  static async start(viewer: Viewer, port: number): Promise<ConsoleServer> {
    const started = new ConsoleServer(viewer, await loadAssets());
    await once(started.#server.listen(port, "127.0.0.1"), "listening");
    return started;
  }

  private constructor(viewer: Viewer, assets: ReadonlyMap<string, Asset>) {
    const values = new Values(viewer.client, viewer.showsSecrets);
    const rights = new Rights(viewer.client, viewer.user);
    this.#sources = { ...viewer, values, leases: new KnownLeases(), rights };
    this.#assets = assets;
  }

  /** The address to open in a browser, including the token. */
  get url(): string {
    const { port } = this.#server.address() as AddressInfo;
    return `http://127.0.0.1:${port}/?token=${this.#token}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = once(this.#server.close(), "close");
    this.#server.closeAllConnections();
    await closed;
    await this.#sources.values[Symbol.asyncDispose]();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    response.setHeaders(new Map(Object.entries(HEADERS)));
    // A request without an Origin header counts as coming from the console's own page.
    const { host = "", origin = `http://${host}`, authorization = "" } = request.headers;
    const url = URL.parse(request.url ?? "", "http://localhost");
    if (!LOCAL_HOST.test(host) || origin !== `http://${host}`)
      return fail(response, 403, "the console serves only its own pages, at 127.0.0.1");
    if (request.method !== "GET") return fail(response, 405, "the console only reads");
    // The page's files have no data of the cluster, so they need no token.
    const asset = this.#assets.get(url?.pathname ?? "");
    if (asset !== undefined) return send(response, 200, asset);
    if (url?.pathname.startsWith(API_PREFIX) !== true) return fail(response, 404, "no such page");
    if (!this.#isAuthorized(authorization))
      return fail(response, 401, "open the address that the console printed when it started");
    // Stops the work on the answer once the browser has left.
    const browserLeft = new AbortController();
    response.once("close", () => browserLeft.abort());
    try {
      await this.#answer(
        url.pathname.slice(API_PREFIX.length),
        new Query(url.searchParams),
        response,
        browserLeft.signal,
      );
    } catch (thrown) {
      fail(response, statusOf(thrown), printable(toClientError(thrown).message));
    }
  }

  async #answer(
    name: string,
    query: Query,
    response: ServerResponse,
    signal: AbortSignal,
  ): Promise<void> {
    const key = query.bytes("key");
    if (key.length > 0) await this.#sources.rights.requireKey(key);
    if (name === "changes") return await this.#watch(query, response, signal);
    if (name !== "bytes" && !isRoute(name)) return fail(response, 404, "no such route");
    if (this.#requests >= REQUESTS_MAX)
      return fail(response, 503, `the console is busy with ${REQUESTS_MAX} other requests`);
    this.#requests++;
    try {
      if (name !== "bytes")
        return sendJson(response, 200, await answer(name, this.#sources, query, signal));
      const value = await this.#sources.values.bytes(query.key, query.revision, signal);
      if (value === null) return fail(response, 404, "the store no longer has this version");
      response.writeHead(200, DOWNLOAD_HEADERS).end(value);
    } finally {
      this.#requests--;
    }
  }

  async #watch(query: Query, response: ServerResponse, signal: AbortSignal): Promise<void> {
    const [key, prefix] = [query.bytes("key"), query.bytes("prefix")];
    if (key.length === 0) await this.#sources.rights.requirePrefix(prefix);
    if (this.#watches >= WATCHES_MAX)
      return fail(
        response,
        429,
        `${WATCHES_MAX} tabs already show live changes. Close one of them`,
      );
    // A watch that resumed would hide an outage from the page, and after a restore, it would wait for a revision in the future.
    const options = { signal, resume: false };
    await using watch = this.#sources.client.watch(key.length > 0 ? key : { prefix }, options);
    this.#watches++;
    try {
      // Without a leader, the client would keep trying in silence. The page shows the error, and asks again.
      const isLate = sleep(WATCH_START_MS, true, { signal, ref: false });
      if ((await Promise.race([watch.started, isLate])) === true)
        return fail(response, 502, "the watch has not begun. The cluster may have no leader");
      response.writeHead(200, { "content-type": "application/x-ndjson" });
      await sendChanges(watch, response, signal);
      response.end();
    } finally {
      this.#watches--;
    }
  }

  #isAuthorized(header: string): boolean {
    return isSameSecret(Buffer.from(header), Buffer.from(`Bearer ${this.#token}`));
  }
}

function statusOf(thrown: unknown): number {
  if (thrown instanceof QuorateError && thrown.code === "configuration") return 400;
  if (thrown instanceof UndecodedError) return 422;
  return thrown instanceof DeniedError || toClientError(thrown).is("permissionDenied") ? 403 : 502;
}

/** Sends an error. If a stream of changes has already begun, the error becomes its last line. */
function fail(response: ServerResponse, status: number, error: string): void {
  const failure: Failure = { error };
  if (response.headersSent) response.end(`${JSON.stringify(failure)}\n`);
  else sendJson(response, status, failure);
}

function sendJson(response: ServerResponse, status: number, value: unknown): void {
  send(response, status, { type: "application/json", body: JSON.stringify(value) });
}

function send(response: ServerResponse, status: number, { type, body }: Asset): void {
  response.writeHead(status, { "content-type": `${type}; charset=utf-8` }).end(body);
}
