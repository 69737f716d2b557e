/**
 * Reads an object store through another process, the relay, for a pod that cannot mount the volume with the backups. Both sides
 * have the same random secret, from which TLS gets a pre-shared key to use instead of certificates. They always run the same
 * build, so the protocol has no versions.
 */
import { createHash } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { Agent, createServer, get } from "node:https";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { BucketStore, type StoreLimits } from "./bucket-store.ts";
import type { Download, Page, PageQuery, StoreDriver, StoredObject } from "./store-driver.ts";
import { toStoreError } from "./store-errors.ts";
import { type ObjectInfo, type ObjectStore, StoreError } from "./store.ts";

/** The only allowed cipher suite requires the shared key. TLS 1.3 is off, because it would accept a certificate instead. */
const TLS = { ciphers: "ECDHE-PSK-CHACHA20-POLY1305", maxVersion: "TLSv1.2" } as const;

export interface Relay extends Disposable {
  readonly port: number;
}

/** Serves the store read-only. Without `host`, it listens on all addresses. */
export async function startRelay(
  store: ObjectStore,
  secret: Uint8Array,
  address: { readonly port: number; readonly host?: string },
): Promise<Relay> {
  const psk = preSharedKeyOf(secret);
  const server = createServer({ ...TLS, pskCallback: () => psk }, (request, response) => {
    respond(store, request, response).catch((thrown: unknown) => {
      if (response.headersSent) return void response.destroy();
      const { kind, message } = toStoreError(thrown, "the relay", {}, undefined);
      response.writeHead(500).end(JSON.stringify({ kind, message }));
    });
  });
  await once(server.listen(address), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}

/** Answers `/list`, `/head`, or `/read`. The parameter `key` is the object's key, or for `/list`, a prefix of keys. */
async function respond(
  store: ObjectStore,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const closed = new AbortController();
  response.once("close", () => closed.abort());
  const { pathname, searchParams } = new URL(request.url ?? "", "https://relay");
  const key = searchParams.get("key") ?? "";
  if (pathname === "/list") {
    const objects: ObjectInfo[] = [];
    for await (const object of store.list(key, closed.signal)) objects.push(object);
    return void response.end(JSON.stringify(objects));
  }
  const info = await store.head(key, closed.signal);
  if (info === null) throw new StoreError("notFound", `${store.uri(key)} does not exist`);
  if (pathname === "/head") return void response.end(JSON.stringify(info));
  // The first read comes before the headers, so that the client learns why a file cannot be opened.
  const chunks = store.get(key, closed.signal)[Symbol.asyncIterator]();
  try {
    const first = await chunks.next();
    // There is no Content-Length, because the archiver may have replaced the file since `head`.
    response.writeHead(200, { etag: `"${info.bytes}-${info.modifiedMs}"` });
    if (first.done !== true) response.write(first.value);
    await pipeline({ [Symbol.asyncIterator]: () => chunks }, response);
  } finally {
    await chunks.return?.();
  }
}

/** Opens the store that a relay serves. `address` is the relay's host and port. */
export function openRelay(address: string, secret: Uint8Array, limits?: StoreLimits): ObjectStore {
  return new BucketStore(new RelayDriver(address, preSharedKeyOf(secret)), limits);
}

function preSharedKeyOf(secret: Uint8Array): Buffer {
  return createHash("sha256").update(secret).digest();
}

class RelayDriver implements StoreDriver {
  readonly #url: string;
  readonly #agent: Agent;

  constructor(address: string, psk: Buffer) {
    this.#url = `https://${address}`;
    this.#agent = new Agent({
      ...TLS,
      keepAlive: true,
      pskCallback: () => ({ psk, identity: "quorate" }),
      // The relay has no certificate to check. It proves its identity by knowing the shared key.
      checkServerIdentity: () => undefined,
    });
  }

  uri(key: string): string {
    return `${this.#url}/${key}`;
  }

  explain(thrown: unknown, key: string | null, signal: AbortSignal): StoreError {
    return toStoreError(thrown, this.uri(key ?? ""), {}, signal, (kind) =>
      kind === "unreachable"
        ? "network policies must let the Jobs of a restore reach each other"
        : null,
    );
  }

  async head(key: string, signal: AbortSignal): Promise<StoredObject> {
    const info = (await json(await this.#request("head", key, signal))) as ObjectInfo;
    return { ...info, writeId: null };
  }

  async list({ prefix }: PageQuery, signal: AbortSignal): Promise<Page> {
    const objects = (await json(await this.#request("list", prefix, signal))) as ObjectInfo[];
    return { objects, next: null };
  }

  /** Always reads from the first byte. `BucketStore` skips what it already has. */
  async read(key: string, _offset: number, signal: AbortSignal): Promise<Download> {
    const body = await this.#request("read", key, signal);
    return { body, version: body.headers.etag, contentLength: undefined, contentRange: undefined };
  }

  upload(key: string): never {
    throw this.#readOnlyError(key);
  }

  delete(key: string): never {
    throw this.#readOnlyError(key);
  }

  close(): void {
    this.#agent.destroy();
  }

  #readOnlyError(key: string): StoreError {
    return new StoreError("denied", `${this.uri(key)}: a relay is read-only`);
  }

  async #request(verb: string, key: string, signal: AbortSignal): Promise<IncomingMessage> {
    const url = `${this.#url}/${verb}?key=${encodeURIComponent(key)}`;
    const request = get(url, { agent: this.#agent, signal });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    if (response.statusCode === 200) return response;
    const { kind, message } = (await json(response)) as Pick<StoreError, "kind" | "message">;
    throw new StoreError(kind, message);
  }
}
