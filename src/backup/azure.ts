/** Stores backups in a container of Azure Blob Storage. Microsoft's libraries are loaded when the first container is opened. */
import type { NetworkRequestOptions, NetworkResponse } from "@azure/msal-node";
import type * as Azure from "@azure/storage-blob";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { Readable } from "node:stream";
import { text as readText } from "node:stream/consumers";
import { decodePassword } from "../base/text.ts";
import { rereadUserBytes } from "../base/user-file.ts";
import { BucketStore, STORE_LIMITS, type StoreLimits } from "./bucket-store.ts";
import { slicesOf } from "./parts.ts";
import type {
  Download,
  WriterLabels,
  Page,
  PageQuery,
  Part,
  StoreDriver,
  StoredObject,
  Upload,
} from "./store-driver.ts";
import { type ErrorKinds, toLoginError, toStoreError } from "./store-errors.ts";
import { type ObjectStore, StoreError } from "./store.ts";

export interface AzureSettings {
  readonly account: string;
  readonly container: string;
  /** Without the container; null: Azure's public endpoint of the account. */
  readonly endpoint: string | null;
  readonly credentials: AzureCredentials;
}

export type AzureCredentials =
  | { readonly kind: "key"; readonly key: string }
  /** Workload identity: a token of the pod's ServiceAccount is exchanged for one of Microsoft Entra. */
  | {
      readonly kind: "identity";
      readonly tenantId: string;
      readonly clientId: string;
      readonly tokenFile: string;
      /** `https://login.microsoftonline.com/`, or that of another cloud. */
      readonly authorityHost: string;
    };

/**
 * The names under which an object's metadata records the backup that owns the object, and the `put` call that wrote it. Azure
 * requires such names to be identifiers of C#.
 */
const OWNER = "quorate_backup";
const WRITE_ID = "quorate_write";
const SCOPE = "https://storage.azure.com/.default";
const PUBLIC_AUTHORITY = "https://login.microsoftonline.com/";
const ROLE_ADVICE = "the identity needs the role Storage Blob Data Contributor for the container";

const ERROR_KINDS_BY_CODE: ErrorKinds = {
  AuthenticationFailed: "credentials",
  BlobArchived: "cold",
  BlobBeingRehydrated: "cold",
  BlobImmutableDueToLegalHold: "immutable",
  BlobImmutableDueToPolicy: "immutable",
  InvalidAuthenticationInfo: "credentials",
  NoAuthenticationInformation: "credentials",
};

/** The library would ask for its newest version, which reaches Azure's regions one by one. The driver needs only this one. */
const API_VERSION = "2021-12-02";

interface Outgoing {
  readonly headers: { set(name: string, value: string): void };
}

const VERSION_POLICY = {
  name: "apiVersion",
  sendRequest(outgoing: Outgoing, next: (outgoing: Outgoing) => unknown): unknown {
    outgoing.headers.set("x-ms-version", API_VERSION);
    return next(outgoing);
  },
};

/** The library reads `additionalPolicies`, as all of Azure's do, but its types do not declare that option. */
export const CLIENT_OPTIONS: Azure.StoragePipelineOptions & {
  readonly additionalPolicies: unknown;
} = {
  // `BucketStore` does the retries, so the library must not.
  retryOptions: { maxTries: 1 },
  additionalPolicies: [{ position: "perCall", policy: VERSION_POLICY }],
};

/** Reads the credentials that the operator, or Azure's webhook for workload identity, puts into the environment of a Job. */
export function azureCredentials(
  environment: Readonly<Record<string, string | undefined>>,
): AzureCredentials {
  const key = environment["AZURE_STORAGE_KEY"];
  if (key !== undefined) return { kind: "key", key };
  const required = (name: string): string => {
    const value = environment[name];
    if (value !== undefined) return value;
    throw new StoreError(
      "credentials",
      `the pod has no ${name}: specify a Secret with AZURE_STORAGE_KEY, or a ServiceAccount with workload identity`,
    );
  };
  const tenantId = required("AZURE_TENANT_ID");
  const clientId = required("AZURE_CLIENT_ID");
  const tokenFile = required("AZURE_FEDERATED_TOKEN_FILE");
  const authorityHost = environment["AZURE_AUTHORITY_HOST"] ?? PUBLIC_AUTHORITY;
  return { kind: "identity", tenantId, clientId, tokenFile, authorityHost };
}

/** Opens a store in the container, without sending a request. */
export async function openAzure(
  settings: AzureSettings,
  limits: StoreLimits = STORE_LIMITS,
): Promise<ObjectStore> {
  const sdk = await import("@azure/storage-blob");
  const { account, container, endpoint, credentials } = settings;
  const base = endpoint ?? `https://${account}.blob.core.windows.net`;
  const credential =
    credentials.kind === "key"
      ? new sdk.StorageSharedKeyCredential(account, credentials.key)
      : await workloadIdentity(credentials, limits.idleMs);
  const url = `${base.replace(/\/+$/, "")}/${container}`;
  return new BucketStore(
    new AzureDriver(new sdk.ContainerClient(url, credential, CLIENT_OPTIONS)),
    limits,
  );
}

/** Exchanges the token of the pod's ServiceAccount for one of Microsoft Entra. The library keeps it until it expires. */
async function workloadIdentity(
  identity: AzureCredentials & { readonly kind: "identity" },
  timeoutMs: number,
): Promise<TokenCredential> {
  const { ConfidentialClientApplication } = await import("@azure/msal-node");
  const { tenantId, clientId, tokenFile, authorityHost } = identity;
  const authority = new URL(tenantId, authorityHost);
  /** The error of the last failed request. The library replaces it with an error that does not name the cause. */
  let requestError: unknown = null;
  const send =
    (method: string) =>
    async <T>(url: string, options?: NetworkRequestOptions): Promise<NetworkResponse<T>> =>
      await requestJson<T>(url, { ...options, method }, timeoutMs).catch((thrown: unknown) => {
        requestError = thrown;
        throw thrown;
      });
  const application = new ConfidentialClientApplication({
    auth: {
      clientId,
      authority: authority.href,
      // Otherwise the library asks Microsoft's public cloud whether it knows this host.
      knownAuthorities: [authority.host],
      // Read each time, because the kubelet replaces the token.
      clientAssertion: async () => decodePassword(tokenFile, await rereadUserBytes(tokenFile)),
    },
    // The library's own client uses `fetch`, which ignores HTTPS_PROXY, and has no timeout.
    system: {
      networkClient: { sendGetRequestAsync: send("GET"), sendPostRequestAsync: send("POST") },
    },
  });
  return {
    getToken: async () => {
      requestError = null;
      try {
        const found = await application.acquireTokenByClientCredential({ scopes: [SCOPE] });
        if (found === null) throw new Error("there was no token in the response");
        // The storage library is told that the token has expired, so it asks here before each request. Otherwise it would renew
        // the token in the background, where a failed login ends the process.
        return { token: found.accessToken, expiresOnTimestamp: 0 };
      } catch (thrown) {
        throw toLoginError(requestError ?? thrown, `the login to ${authority.href}`, null);
      }
    },
  };
}

async function requestJson<T>(
  url: string,
  { method, headers = {}, body }: NetworkRequestOptions & { readonly method: string },
  timeoutMs: number,
): Promise<NetworkResponse<T>> {
  // `proxyEnv` makes the agent honor HTTPS_PROXY and NO_PROXY. Its timeout covers the wait for the proxy.
  const agent = new Agent({ proxyEnv: process.env, timeout: timeoutMs });
  const signal = AbortSignal.timeout(timeoutMs);
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    // The request's own error would not say that it has timed out.
    signal.addEventListener("abort", () => reject(signal.reason as Error));
    request(url, { method, headers, agent, signal }, resolve).on("error", reject).end(body);
  });
  const status = response.statusCode ?? 0;
  const text = await readText(response);
  try {
    if (status >= 500) throw new Error("the service has failed");
    const parsed = JSON.parse(text) as T;
    return { status, headers: response.headers as Record<string, string>, body: parsed };
  } catch (thrown) {
    // `toLoginError` reads the `status` of the error, to tell a failure of the server from wrong credentials.
    throw Object.assign(thrown as Error, { status });
  }
}

interface TokenCredential {
  getToken(): Promise<{ readonly token: string; readonly expiresOnTimestamp: number }>;
}

class AzureDriver implements StoreDriver {
  readonly #client: Azure.ContainerClient;

  constructor(client: Azure.ContainerClient) {
    this.#client = client;
  }

  uri(key: string): string {
    return `${this.#client.url}/${key}`;
  }

  explain(thrown: unknown, key: string | null, signal: AbortSignal): StoreError {
    const where = key === null ? this.#client.url : this.uri(key);
    return toStoreError(thrown, where, ERROR_KINDS_BY_CODE, signal, (kind) =>
      kind === "denied" ? ROLE_ADVICE : null,
    );
  }

  async head(key: string, abortSignal: AbortSignal): Promise<StoredObject> {
    const found = await this.#client.getBlobClient(key).getProperties({ abortSignal });
    if (isDirectory(found)) throw new StoreError("notFound", `${this.uri(key)} is a directory`);
    return {
      key,
      bytes: found.contentLength || 0,
      owner: found.metadata?.[OWNER] ?? null,
      writeId: found.metadata?.[WRITE_ID] ?? null,
      modifiedMs: found.lastModified?.getTime() ?? null,
    };
  }

  async list({ prefix, token, objectsMax }: PageQuery, abortSignal: AbortSignal): Promise<Page> {
    const pages = this.#client
      // The library would prefer Apache Arrow, which the check below cannot read.
      .listBlobsFlat({ prefix, includeMetadata: true, responseFormat: "Xml", abortSignal })
      .byPage({
        ...(token === undefined ? {} : { continuationToken: token }),
        ...(objectsMax === undefined ? {} : { maxPageSize: objectsMax }),
      });
    const page = (await pages.next()).value as Azure.ContainerListBlobFlatSegmentResponse;
    // The library takes any other text, such as the page of a proxy, for an empty list.
    if (!page._response.bodyAsText.includes("</EnumerationResults>"))
      throw new Error("the response is not a list of blobs");
    const objects = page.segment.blobItems
      .filter((blob) => !isDirectory(blob))
      .map(({ name, properties }) => ({
        key: name,
        bytes: properties.contentLength ?? 0,
        owner: null,
        modifiedMs: properties.lastModified.getTime(),
      }));
    return { objects, next: page.continuationToken || null };
  }

  async read(key: string, offset: number, abortSignal: AbortSignal): Promise<Download> {
    const blob = this.#client.getBlobClient(key);
    const found = await blob.download(offset, undefined, { abortSignal, maxRetryRequests: 0 });
    const { readableStreamBody: body, etag, contentLength, contentRange } = found;
    if (!(body instanceof Readable)) throw new Error("the response has no body");
    return { body, version: etag, contentLength, contentRange };
  }

  /**
   * Begins an upload. Each part is staged as a block, and `finish` commits the list of blocks. A failed upload needs no cleanup,
   * because Azure deletes uncommitted blocks after a week.
   */
  upload(key: string, { owner, writeId }: WriterLabels): Upload {
    const blob = this.#client.getBlockBlobClient(key);
    const metadata = { [OWNER]: owner, [WRITE_ID]: writeId };
    const blockIds: string[] = [];
    const add = async ({ index, bytes }: Part, abortSignal: AbortSignal): Promise<void> => {
      // Azure requires the IDs of a blob's blocks to be in Base64, and to have the same length.
      const blockId = Buffer.from(String(index).padStart(6, "0")).toString("base64");
      await blob.stageBlock(blockId, () => slicesOf(bytes), bytes.length, { abortSignal });
      blockIds[index] = blockId;
    };
    return {
      add,
      finish: async (last, abortSignal) => {
        const { index, bytes } = last;
        // An object with only one part takes a single request.
        if (index === 0) {
          await blob.upload(() => slicesOf(bytes), bytes.length, { metadata, abortSignal });
          return;
        }
        // When `finish` is retried, the last part may be uploaded already.
        if (bytes.length > 0 && blockIds.length === index) await add(last, abortSignal);
        await blob.commitBlockList(blockIds, { metadata, abortSignal });
      },
    };
  }

  async delete(key: string, abortSignal: AbortSignal): Promise<void> {
    await this.#client
      .getBlobClient(key)
      .deleteIfExists({ deleteSnapshots: "include", abortSignal });
  }
}

/** Whether a blob stands for a directory. An account with a hierarchical namespace shows each directory as an empty blob. */
function isDirectory({ metadata = {} }: { readonly metadata?: Azure.Metadata }): boolean {
  return Object.entries(metadata).some((entry) => /^hdi_isfolder=true$/i.test(entry.join("=")));
}
