/** A member with authentication on, and the kinds of callers that can send it a request, over gRPC or as JSON. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingMessage, request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { credentials, type ServiceError } from "@grpc/grpc-js";
import { allowAddresses } from "../../../src/client/tls.ts";
import { encodeJson } from "../../../node/server/http/gateway/json-encode.ts";
import { Watch } from "../../../src/api/gen/methods.ts";
import { MESSAGES } from "../../../src/api/gen/registry.ts";
import type { AnyMethod } from "../../../src/api/method.ts";
import { assertDefined } from "../../../src/base/assert.ts";
import type { KeyPair } from "../../../src/x509/authority.ts";
import { Cluster, freePorts, type Product } from "../../support/cluster.ts";
import { issue, type Pki } from "../../support/tls.ts";
import { BARE_LEASE, LEASE } from "../../support/auth/matrix-rows.ts";
import { awaitHealthyAt } from "./listeners.ts";
import { bytesOf, type Fields, metadataOf, Wire } from "./twin-client.ts";

export interface Caller {
  /** The common name of its certificate, or null for a certificate without one. Without it, the caller does not use TLS. */
  readonly certificate?: string | null;
  /** The user whose token it sends. `DELETED` has been deleted since, and `INVALID` never logged in. */
  readonly token?: string;
  /** Whether a role was added after its token was issued. */
  readonly isOutdated?: true;
}

export const DELETED = "dora";
export const INVALID = "ivan";
export const OK = "OK";

/** The users with a role, and its type of permission on the keys that the rows use: read, write, or both. */
const ROLES = { reed: 0, will: 1, rita: 2 };
const USERS = ["root", "noah", ...Object.keys(ROLES)];
const DEADLINE_MS = 30_000;

/** Gives the members a certificate with which etcd's gateway can call its own member, and whose name is no user. */
export function prepareForGateway(pki: Pki): void {
  const order = { commonName: "server", names: ["127.0.0.1"], uses: ["server", "client"] } as const;
  pki.server = pki.write("server", issue(pki.authority, order));
}

export class GuardedMember implements AsyncDisposable {
  readonly #cluster: Cluster;
  readonly #pki: Pki;
  readonly #plainEndpoint: string;
  readonly #pairs = new Map<string | null, KeyPair>();
  readonly #wires = new Map<Caller["certificate"], Wire>();
  readonly #tokens = new Map<Caller, string>();
  #added = 0;

  /** The member requires certificates on one port, and has another without TLS. */
  static async start(product: Product, pki: Pki, flags: readonly string[]): Promise<GuardedMember> {
    const plain = `127.0.0.1:${(await freePorts(1))[0]}`;
    const flagsOf = (): string[] => [
      `--listen-client-urls=${cluster.member(0).clientUrl},http://${plain}`,
    ];
    const cluster: Cluster = await Cluster.prepare({
      product,
      members: 1,
      tls: pki,
      flags,
      flagsOf,
    });
    const member = new GuardedMember(cluster, pki, plain);
    try {
      cluster.restart(cluster.member(0));
      await cluster.awaitHealthy();
      await awaitHealthyAt(`http://${plain}`);
      await member.#addUsers();
    } catch (thrown) {
      await member[Symbol.asyncDispose]();
      throw thrown;
    }
    return member;
  }

  private constructor(cluster: Cluster, pki: Pki, plainEndpoint: string) {
    this.#cluster = cluster;
    this.#pki = pki;
    this.#plainEndpoint = plainEndpoint;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const wire of this.#wires.values()) wire.close();
    await this.#cluster.stop();
  }

  /** Makes a call as root. Fails at any error but `expected`. */
  async asRoot(name: string, request: Fields, expected?: RegExp): Promise<Fields> {
    const { response, text } = await this.#wire("root").call(name, request, {
      timeoutMs: DEADLINE_MS,
    });
    assert.ok(response !== null || expected?.test(text), `${name}: ${text}`);
    return response ?? {};
  }

  /** Restores what the rows expect: authentication is on, the leases exist, the election has its leader, and the lock is free. */
  async reset(): Promise<void> {
    if ((await this.asRoot("Auth/AuthStatus", {}))["enabled"] !== true) {
      await this.asRoot("Auth/AuthEnable", {});
      this.#tokens.clear();
    }
    for (const id of [LEASE, BARE_LEASE])
      await this.asRoot("Lease/LeaseGrant", { ID: String(id), TTL: 3_600 }, /already exists/);
    await this.asRoot("KV/DeleteRange", { key: bytesOf("right/"), rangeEnd: bytesOf("right0") });
    for (const key of ["right/leased", `right/poll/${LEASE.toString(16)}`])
      await this.asRoot("KV/Put", { key: bytesOf(key), lease: String(LEASE) });
    const { members } = await this.asRoot("Cluster/MemberList", { linearizable: true });
    for (const { ID, isLearner } of members as Fields[])
      if (isLearner === true) await this.asRoot("Cluster/MemberRemove", { ID });
  }

  /** Resolves with `OK`, or with the code and text of the error. Of a stream, only the first response counts. */
  async overGrpc(caller: Caller, method: AnyMethod, request: Uint8Array): Promise<string> {
    const token = await this.#tokenOf(caller);
    const metadata = metadataOf(token === null ? {} : { token });
    const { client } = this.#wire(caller.certificate);
    const same = (bytes: Uint8Array): Buffer => Buffer.from(bytes);
    const options = { deadline: Date.now() + DEADLINE_MS };
    return await new Promise((resolve) => {
      // On the wire, every kind of call is a stream in both directions.
      const call = client.makeBidiStreamRequest(method.path, same, same, metadata, options);
      call.on("data", (message: Buffer) => {
        const isWatch = method.path === Watch.watch.path;
        resolve((isWatch && Watch.watch.decodeResponse(message).cancelReason) || OK);
        if (method.kind !== "unary") call.cancel();
      });
      call.on("error", ({ code, details }: ServiceError) => resolve(`${code} ${details}`));
      call.on("end", () => resolve("no response"));
      call.write(request);
      if (method.kind !== "bidiStream") call.end();
    });
  }

  /** The same, with the HTTP status before an error. */
  async overGateway(caller: Caller, method: AnyMethod, request: Uint8Array): Promise<string> {
    const token = await this.#tokenOf(caller);
    const type = assertDefined(MESSAGES[method.requestType], "the request has a type");
    const headers = { accept: "*/*", ...(token === null ? {} : { authorization: token }) };
    const options = {
      method: "POST",
      path: method.rest[0],
      headers,
      signal: AbortSignal.timeout(DEADLINE_MS),
    };
    const pair = caller.certificate === undefined ? null : this.#pair(caller.certificate);
    const call =
      pair === null
        ? httpRequest(`http://${this.#plainEndpoint}`, options)
        : httpsRequest(this.#cluster.member(0).clientUrl, {
            ...options,
            ca: this.#pki.trusted,
            cert: pair.certificate,
            key: pair.key,
          });
    const [response] = (await once(call.end(encodeJson(type, request, false)), "response")) as [
      IncomingMessage,
    ];
    let text = "";
    for await (const part of response.setEncoding("utf8")) {
      text += String(part);
      if (method.kind !== "unary" && text.includes("\n")) break;
    }
    const error = errorIn(text.split("\n", 1)[0] ?? "");
    return error === null && response.statusCode === 200 ? OK : `${response.statusCode} ${error}`;
  }

  async #addUsers(): Promise<void> {
    for (const name of USERS) await this.asRoot("Auth/UserAdd", { name, password: name });
    for (const [name, permType] of Object.entries(ROLES)) {
      const perm = { permType, key: bytesOf("right/"), rangeEnd: bytesOf("right0") };
      await this.asRoot("Auth/RoleAdd", { name });
      await this.asRoot("Auth/RoleGrantPermission", { name, perm });
      await this.asRoot("Auth/UserGrantRole", { user: name, role: name });
    }
    await this.asRoot("Auth/UserGrantRole", { user: "root", role: "root" });
  }

  async #tokenOf(caller: Caller): Promise<string | null> {
    const { token: name, isOutdated } = caller;
    if (name === undefined) return null;
    if (name === INVALID) return "abcdefghijklmnop.7";
    const known = this.#tokens.get(caller);
    if (known !== undefined) return known;
    if (name === DELETED) await this.asRoot("Auth/UserAdd", { name, password: name });
    const token = String(
      (await this.asRoot("Auth/Authenticate", { name, password: name }))["token"],
    );
    if (name === DELETED) await this.asRoot("Auth/UserDelete", { name });
    if (isOutdated) await this.asRoot("Auth/RoleAdd", { name: `added ${this.#added++}` });
    this.#tokens.set(caller, token);
    return token;
  }

  #pair(commonName: string | null): KeyPair {
    const pair =
      this.#pairs.get(commonName) ?? issue(this.#pki.authority, { commonName, uses: ["client"] });
    this.#pairs.set(commonName, pair);
    return pair;
  }

  #wire(name: Caller["certificate"]): Wire {
    const wire = this.#wires.get(name) ?? this.#connect(name);
    this.#wires.set(name, wire);
    return wire;
  }

  #connect(name: Caller["certificate"]): Wire {
    if (name === undefined) return new Wire(this.#plainEndpoint);
    const { key, certificate } = this.#pair(name);
    const secure = allowAddresses(
      credentials.createSsl(
        Buffer.from(this.#pki.trusted),
        Buffer.from(key),
        Buffer.from(certificate),
      ),
    );
    return new Wire(this.#cluster.member(0).endpoint, secure);
  }
}

interface GatewayLine {
  readonly code?: number;
  readonly message?: string;
  readonly error?: GatewayLine;
  readonly result?: { readonly cancel_reason?: string };
}

/** Null if the first line of a body is a response. */
function errorIn(line: string): string | null {
  if (!line.startsWith("{")) return line || "no response";
  const parsed = JSON.parse(line) as GatewayLine;
  const { code, message, result } = parsed.error ?? parsed;
  return code === undefined ? (result?.cancel_reason ?? null) : `${code} ${message}`;
}
