/**
 * One client for two clusters: sends each request to etcd and Quorate, in the same order, and compares the responses, including
 * error texts. protobufjs encodes the messages, so the comparison does not depend on Quorate's codecs.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import {
  type ChannelCredentials,
  Client,
  credentials,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import protobuf from "protobufjs";
import { MemberClient } from "../../support/client.ts";
import type { Cluster } from "../../support/cluster.ts";
import { until } from "../../support/tools.ts";

/** Fields by camel-case name; 64-bit integers as decimal strings, bytes as latin1 text or Buffers, enums as numbers. */
export type Fields = Readonly<Record<string, unknown>>;

const PROTO = fileURLToPath(new URL("../../../src/api/proto", import.meta.url));
const root = new protobuf.Root();
await root.load(
  readdirSync(PROTO)
    .filter((name) => name.endsWith(".proto"))
    .map((name) => join(PROTO, name)),
);

const PACKAGES = ["etcdserverpb", "v3lockpb", "v3electionpb", "grpc.health.v1"];

export interface MethodTypes {
  readonly path: string;
  readonly request: protobuf.Type;
  readonly response: protobuf.Type;
}

const known = new Map<string, MethodTypes>();

/** Path and message types of a method such as `KV/Put`. */
export function methodOf(name: string): MethodTypes {
  const before = known.get(name);
  if (before !== undefined) return before;
  const [service = "", call = ""] = name.split("/");
  for (const scope of PACKAGES) {
    const found = root.lookup(`${scope}.${service}`);
    const method = found instanceof protobuf.Service ? found.methods[call] : undefined;
    if (method === undefined) continue;
    const types = {
      path: `/${scope}.${service}/${call}`,
      request: root.lookupType(`${scope}.${method.requestType}`),
      response: root.lookupType(`${scope}.${method.responseType}`),
    };
    known.set(name, types);
    return types;
  }
  throw new Error(`no method ${name}`);
}

/** Latin-1 text as bytes, so that requests can contain keys and values as plain strings. */
export function bytesOf(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

export function encode(type: protobuf.Type, fields: Fields): Buffer {
  return Buffer.from(type.encode(type.fromObject(fields)).finish());
}

export function decode(type: protobuf.Type, bytes: Uint8Array): Fields {
  const message = type.decode(bytes);
  const lost = bytes.length - type.encode(message).finish().length;
  const fields = type.toObject(message, { longs: String, bytes: Buffer }) as Fields;
  // etcd has no witnesses, and its clients skip these two fields.
  if (type.name === "HashKVResponse") for (const name of ["witness", "copyId"]) delete fields[name];
  // Reports fields that the definitions do not have. Otherwise they would be missing on both sides, and never compared.
  return lost === 0 ? fields : { ...fields, "bytes of unknown fields": lost };
}

/** Result of a call. */
export interface Outcome {
  readonly code: number;
  readonly text: string;
  readonly response: Fields | null;
}

export interface CallOptions {
  readonly metadata?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
}

/** A connection to one member. */
export class Wire {
  readonly client: Client;

  constructor(endpoint: string, channel: ChannelCredentials = credentials.createInsecure()) {
    this.client = new Client(endpoint, channel, {
      "grpc.max_receive_message_length": -1,
      "grpc.use_local_subchannel_pool": 1,
    });
  }

  call(name: string, request: Fields | Buffer, options: CallOptions = {}): Promise<Outcome> {
    const { path, request: input, response: output } = methodOf(name);
    return new Promise((resolve) => {
      this.client.makeUnaryRequest(
        path,
        (body: Buffer) => body,
        (bytes) => decode(output, bytes),
        Buffer.isBuffer(request) ? request : encode(input, request),
        metadataOf(options.metadata),
        { deadline: Date.now() + (options.timeoutMs ?? 10_000) },
        (error, response) => resolve(outcomeOf(error, response ?? null)),
      );
    });
  }

  close(): void {
    this.client.close();
  }
}

export function metadataOf(fields: Readonly<Record<string, string>> = {}): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(fields)) metadata.set(name, value);
  return metadata;
}

function outcomeOf(error: ServiceError | null, response: Fields | null): Outcome {
  return error === null
    ? { code: status.OK, text: "", response }
    : { code: error.code, text: error.details, response: null };
}

/** Fields that differ between correct members. Only their presence is compared. */
const OWN = new Set(["clusterId", "memberId", "raftTerm"]);

/** A result as text, for comparison. Of the fields in `hidden`, too, only the presence counts. */
export function told(outcome: Outcome, hidden: ReadonlySet<string> = new Set()): string {
  const { code, text, response } = outcome;
  const plain = JSON.stringify(
    plainOf(response, (name) => OWN.has(name) || hidden.has(name)),
    null,
    1,
  );
  return response === null ? `${status[code]}: ${text}` : plain.replace(/\n\s*/g, " ");
}

/** Fields with all bytes as text. */
export function plainText(fields: unknown): string {
  return JSON.stringify(plainOf(fields, () => false));
}

function byText(a: unknown, b: unknown): number {
  return String(a) < String(b) ? -1 : 1;
}

function plainOf(value: unknown, isHidden: (name: string) => boolean): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString("latin1");
  if (Array.isArray(value)) return value.map((each) => plainOf(each, isHidden));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => {
      if (isHidden(name)) return [name, "(any)"];
      const plain = plainOf(field, isHidden);
      // The order of a lease's keys in etcd is that of a Go map, which is random.
      return [name, name === "keys" && Array.isArray(plain) ? plain.toSorted(byText) : plain];
    }),
  );
}

const DIFFERENCES_MAX = 15;

interface Versions {
  readonly etcdserver: string;
  readonly etcdcluster: string;
}

async function versionsOf(cluster: Cluster): Promise<Versions> {
  return (await (await fetch(`${cluster.member(0).clientUrl}/version`)).json()) as Versions;
}

/** Lets Quorate answer as an older etcd does. */
async function downgrade(cluster: Cluster, version: string): Promise<void> {
  const client = new MemberClient(cluster.member(0).endpoint, cluster.tls?.channel());
  await client.call("Maintenance/Downgrade", { action: 1, version });
  client.close();
}

/** Sends requests to both clusters, and collects the differences. */
export class TwinClient {
  readonly differences: string[] = [];
  readonly etcd: Wire;
  readonly quorate: Wire;
  readonly #hidden: ReadonlySet<string>;
  #asked = 0;

  /** Waits until both clusters have agreed on their version, because some responses depend on it. */
  static async open(
    etcd: Cluster,
    quorate: Cluster,
    hidden: readonly string[] = [],
  ): Promise<TwinClient> {
    const { etcdserver } = await versionsOf(etcd);
    const [wanted] = /^\d+\.\d+/.exec(etcdserver) ?? [""];
    if (!(await versionsOf(quorate)).etcdserver.startsWith(`${wanted}.`))
      await downgrade(quorate, wanted);
    await until("both clusters are of one version", 20_000, async () => {
      const [first, second] = await Promise.all([versionsOf(etcd), versionsOf(quorate)]);
      return first.etcdcluster === second.etcdcluster;
    });
    return new TwinClient(etcd, quorate, hidden);
  }

  private constructor(etcd: Cluster, quorate: Cluster, hidden: readonly string[]) {
    this.etcd = new Wire(etcd.member(0).endpoint, etcd.tls?.channel());
    this.quorate = new Wire(quorate.member(0).endpoint, quorate.tls?.channel());
    this.#hidden = new Set(hidden);
  }

  /** Number of requests so far. */
  get asked(): number {
    return this.#asked;
  }

  /** Too many responses differ already, so further ones would not help. */
  get lost(): boolean {
    return this.differences.length >= DIFFERENCES_MAX;
  }

  /** Returns etcd's result, after comparing Quorate's with it. `each` returns options that differ, such as tokens. */
  async ask(
    name: string,
    request: Fields | Buffer,
    options: CallOptions | ((at: 0 | 1) => CallOptions) = {},
    caller = "",
  ): Promise<Outcome> {
    const own = (at: 0 | 1): CallOptions => (typeof options === "function" ? options(at) : options);
    const [expected, actual] = await Promise.all([
      this.etcd.call(name, request, own(0)),
      this.quorate.call(name, request, own(1)),
    ]);
    this.compare(`${caller} ${name} ${describe(request)}`.trimStart(), [expected, actual]);
    return expected;
  }

  /** Returns both results without comparing them. */
  both(
    name: string,
    request: Fields,
    options: (at: 0 | 1) => CallOptions = () => ({}),
  ): Promise<[Outcome, Outcome]> {
    return Promise.all([
      this.etcd.call(name, request, options(0)),
      this.quorate.call(name, request, options(1)),
    ]);
  }

  compare(what: string, [expected, actual]: readonly [Outcome, Outcome]): void {
    this.#asked++;
    this.note(what, told(expected, this.#hidden), told(actual, this.#hidden));
  }

  note(what: string, expected: string, actual: string): void {
    if (expected === actual) return;
    const block = `request ${this.#asked}: ${what}\n  etcd    ${expected}\n  quorate ${actual}`;
    this.differences.push(block);
  }

  close(): void {
    this.etcd.close();
    this.quorate.close();
  }
}

function describe(request: Fields | Buffer): string {
  return Buffer.isBuffer(request) ? request.toString("hex") : plainText(request);
}
