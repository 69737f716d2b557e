/**
 * Stores backups in a bucket of Google Cloud Storage, through its JSON API. Google's library is loaded when the first bucket is
 * opened, and is used only to log in and send requests. Its classes for files are not used, because they cannot abort a request
 * or repeat one part of an upload.
 */
import type * as Google from "@google-cloud/storage";
import type * as GoogleAuth from "google-auth-library";
import { createPrivateKey } from "node:crypto";
import type { Readable } from "node:stream";
import { json as readJson, text as readText } from "node:stream/consumers";
import { decodePassword } from "../base/text.ts";
import { rereadUserBytes } from "../base/user-file.ts";
import { BucketStore, type StoreLimits } from "./bucket-store.ts";
import { slicesOf } from "./parts.ts";
import type {
  Checksum,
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
import { type ObjectInfo, type ObjectStore, StoreError } from "./store.ts";

export interface GcsSettings {
  readonly bucket: string;
  /** Null: Google's public endpoint. */
  readonly endpoint: string | null;
  readonly credentials: GcsCredentials;
}

export type GcsCredentials =
  /** The key of a Google service account, as JSON. */
  | { readonly kind: "key"; readonly json: string }
  /** Workload Identity Federation: a token of the pod's ServiceAccount is exchanged for one of Google. */
  | {
      readonly kind: "federation";
      /** `projects/NUMBER/locations/global/workloadIdentityPools/POOL/providers/PROVIDER` */
      readonly provider: string;
      readonly tokenFile: string;
      readonly exchangeUrl: string;
    }
  /** The credentials that the library finds by itself. On GKE, a server on each node knows the pods' ServiceAccounts. */
  | { readonly kind: "environment" };

export const GOOGLE_EXCHANGE = "https://sts.googleapis.com/v1/token";
/** The names under which an object's metadata records the backup that owns the object, and the `put` call that wrote it. */
const OWNER_KEY = "quorate-backup";
const WRITE_ID_KEY = "quorate-write";
const NO_IDENTITY_ADVICE =
  "outside of GKE, the store needs workloadIdentityProvider or credentialsSecretRef";
const MISSING_ROLE_ADVICE = "the identity needs the role Storage Object User for the bucket";
/** The kinds of `StoreError` for the reasons that Google gives in error responses. */
const KINDS_BY_REASON: ErrorKinds = {
  objectUnderActiveHold: "immutable",
  retentionPolicyNotMet: "immutable",
};
/**
 * Matches a URL, to remove its query from messages. With its query, the URL of an upload accepts data without credentials. The
 * query is optional, because the search would otherwise take quadratic time in a response that repeats "http://".
 */
const URL_WITH_QUERY = /(https?:\/\/[^\s?"]+)(?:\?[^\s"]*)?/g;
/** The status of an upload that expects more data. */
const STATUS_INCOMPLETE = 308;
/** The scopes that Google's library for storage asks for when it finds the credentials itself. */
const SCOPES = ["iam", "cloud-platform", "devstorage.full_control"].map(
  (name) => `https://www.googleapis.com/auth/${name}`,
);

type Sdk = Pick<typeof Google, "CRC32C" | "Storage"> &
  Pick<typeof GoogleAuth, "IdentityPoolClient" | "JWT">;

/** Opens a store in the bucket, without sending a request. Rejects with "credentials" if the key is invalid. */
export async function openGcs(settings: GcsSettings, limits?: StoreLimits): Promise<ObjectStore> {
  const { CRC32C, Storage } = await import("@google-cloud/storage");
  const { IdentityPoolClient, JWT } = await import("google-auth-library");
  const sdk = { CRC32C, IdentityPoolClient, JWT, Storage };
  const isBounded = limits?.responseBytesMax !== undefined;
  return new BucketStore(new GcsDriver(sdk, settings, isBounded), limits);
}

function loginOptions(sdk: Sdk, credentials: GcsCredentials): Google.StorageOptions {
  switch (credentials.kind) {
    case "key":
      return { authClient: new sdk.JWT({ ...parseKey(credentials.json), scopes: SCOPES }) };
    case "federation":
      return {
        authClient: new sdk.IdentityPoolClient({
          scopes: SCOPES,
          audience: `//iam.googleapis.com/${credentials.provider}`,
          subject_token_type: "urn:ietf:params:oauth:token-type:jwt",
          token_url: credentials.exchangeUrl,
          subject_token_supplier: {
            getSubjectToken: async () =>
              decodePassword(credentials.tokenFile, await rereadUserBytes(credentials.tokenFile)),
          },
        }),
      };
    case "environment":
      return {};
  }
}

/**
 * Parses the key of a service account, and rejects the other kinds of credentials that the library accepts. Those name files and
 * addresses, so a Secret could use them to make the operator send its own token to any server.
 */
function parseKey(json: string): GoogleAuth.JWTOptions {
  try {
    const { type, client_email, private_key, private_key_id } = JSON.parse(json) as Record<
      string,
      unknown
    >;
    if (type !== "service_account" || typeof client_email !== "string") throw new Error("other");
    createPrivateKey(String(private_key));
    const keyId = typeof private_key_id === "string" ? { keyId: private_key_id } : {};
    return { email: client_email, key: String(private_key), ...keyId };
  } catch {
    throw new StoreError(
      "credentials",
      "the credentials are not the key of a Google service account: use the JSON key file from Google, unchanged",
    );
  }
}

interface Request {
  readonly url: string;
  readonly method?: "POST" | "PUT" | "DELETE";
  readonly params?: Readonly<Record<string, string | number>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly data?: object;
  /** Set to false to receive a compressed response as it is. Otherwise the library decompresses it. */
  readonly compress?: false;
}

interface Response {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly data: Readable;
}

interface Login {
  readonly transporter: GoogleAuth.AuthClient["transporter"];
  readonly credentials: Headers;
}

class GcsDriver implements StoreDriver {
  readonly #sdk: Sdk;
  readonly #settings: GcsSettings;
  /** Whether responses have a size limit. It counts the bytes that arrive, so they must not be decompressed. */
  readonly #isBounded: boolean;
  #storage: Google.Storage;

  constructor(sdk: Sdk, settings: GcsSettings, isBounded: boolean) {
    this.#isBounded = isBounded;
    this.#sdk = sdk;
    this.#settings = settings;
    this.#storage = this.#newStorage();
  }

  uri(key: string): string {
    return `gs://${this.#settings.bucket}/${key}`;
  }

  explain(thrown: unknown, key: string | null, signal: AbortSignal): StoreError {
    const where = key === null ? `gs://${this.#settings.bucket}` : this.uri(key);
    const { kind, message, brief } = toStoreError(thrown, where, KINDS_BY_REASON, signal, (found) =>
      found === "denied" ? MISSING_ROLE_ADVICE : null,
    );
    return new StoreError(kind, message.replaceAll(URL_WITH_QUERY, "$1"), undefined, brief);
  }

  async head(key: string, signal: AbortSignal): Promise<StoredObject> {
    const { data } = await this.#send({ url: this.#url("", key) }, signal);
    const found = (await readJson(data)) as Google.FileMetadata;
    const label = (name: string): string | null => found.metadata?.[name]?.toString() ?? null;
    return { ...infoOf(found), owner: label(OWNER_KEY), writeId: label(WRITE_ID_KEY) };
  }

  async list({ prefix, token, objectsMax }: PageQuery, signal: AbortSignal): Promise<Page> {
    const params = {
      prefix,
      ...(token === undefined ? {} : { pageToken: token }),
      ...(objectsMax === undefined ? {} : { maxResults: objectsMax }),
    };
    const { data } = await this.#send({ url: this.#url(""), params }, signal);
    const {
      kind,
      items = [],
      nextPageToken,
    } = (await readJson(data)) as {
      readonly kind?: string;
      readonly items?: readonly Google.FileMetadata[];
      readonly nextPageToken?: string;
    };
    if (kind !== "storage#objects") throw new Error("the response is not a list of objects");
    return { objects: items.map(infoOf), next: nextPageToken || null };
  }

  async read(key: string, offset: number, signal: AbortSignal): Promise<Download> {
    // The bytes must arrive as they are stored. If an object is stored with the content encoding gzip, Google decompresses it
    // unless the request accepts that encoding.
    const requestHeaders = {
      "accept-encoding": "gzip",
      ...(offset === 0 ? {} : { range: `bytes=${offset}-` }),
    };
    const { data, headers } = await this.#send(
      {
        url: this.#url("", key),
        params: { alt: "media" },
        headers: requestHeaders,
        compress: false,
      },
      signal,
    );
    const length = headers["content-length"];
    return {
      body: data,
      version: headers["x-goog-generation"] ?? headers["etag"],
      contentLength: length === undefined ? undefined : Number(length),
      contentRange: headers["content-range"],
      checksum: this.#checksumOf(headers),
    };
  }

  /**
   * Returns a check of the response against Google's checksum. That checksum covers the stored bytes, so there is no check for a
   * response in another encoding.
   */
  #checksumOf(headers: Response["headers"]): Checksum | undefined {
    const expected = /crc32c=([^\s,]+)/.exec(headers["x-goog-hash"] ?? "")?.[1];
    const encoding = headers["content-encoding"] ?? "identity";
    if (expected === undefined || encoding !== headers["x-goog-stored-content-encoding"])
      return undefined;
    const crc = new this.#sdk.CRC32C();
    return {
      update: (bytes) => crc.update(asBuffer(bytes)),
      matches: () => crc.validate(expected),
    };
  }

  /** Begins an upload. A failed one needs no cleanup, because Google forgets an incomplete upload after a week. */
  upload(key: string, labels: WriterLabels): Upload {
    const checksum = new this.#sdk.CRC32C();
    let url: string | undefined;
    let partsBegun = 0;
    const send = async (part: Part, isLast: boolean, signal: AbortSignal): Promise<void> => {
      url ??= await this.#createUpload(key, labels, signal);
      const { index, offset, bytes } = part;
      const end = offset + bytes.length;
      // An earlier try may have delivered any amount of this part, so a retry has to ask.
      const isRetry = index < partsBegun;
      // The number of bytes of the object that Google has, or "all" once it reports the upload as complete.
      let stored = isRetry ? await this.#askStored(url, signal) : offset;
      // The checksum must include each part only once, however often the part is tried.
      if (index === partsBegun) checksum.update(asBuffer(bytes));
      partsBegun = index + 1;
      // The last part states the total size and the checksum, with which Google rejects a damaged upload.
      const total: number | "*" = isLast ? end : "*";
      const headers: Request["headers"] = isLast
        ? { "x-goog-hash": `crc32c=${checksum.toString()}` }
        : {};
      // Google may accept only some of a request's bytes, so the rest is sent again. A part is done when Google has all bytes up
      // to `end`. The last part is done only at "all", so it needs a request even if it is empty.
      let storedBytesMin = offset;
      while (stored !== "all" && (isLast || stored !== end)) {
        if (stored < storedBytesMin || stored > end)
          throw new Error(`the upload has ${stored} bytes after ${end} were sent`);
        storedBytesMin = stored + 1; // each request must make progress
        const range = contentRangeOf(stored, end, total);
        stored = await this.#put(url, range, bytes.subarray(stored - offset), headers, signal);
      }
      if (stored === "all" && !isLast) throw new Error("the store ended the upload early");
    };
    return {
      add: (part, signal) => send(part, false, signal),
      finish: (last, signal) => send(last, true, signal),
    };
  }

  /** Starts a resumable upload, and resolves with its URL. */
  async #createUpload(name: string, labels: WriterLabels, signal: AbortSignal): Promise<string> {
    const metadata = { [OWNER_KEY]: labels.owner, [WRITE_ID_KEY]: labels.writeId };
    const { headers, data } = await this.#send(
      {
        method: "POST",
        url: this.#url("/upload"),
        params: { uploadType: "resumable", name },
        data: { name, contentType: "application/octet-stream", metadata },
      },
      signal,
    );
    await readText(data);
    if (headers["location"] === undefined) throw new Error("the response has no upload URL");
    return headers["location"];
  }

  /** Asks how much of an upload Google has, with an empty request. Resolves like `#put`. */
  #askStored(url: string, signal: AbortSignal): Promise<number | "all"> {
    return this.#put(url, "*/*", null, {}, signal);
  }

  /** Sends a range of an upload. Resolves with the number of bytes that Google has, or with "all" once the upload is complete. */
  async #put(
    url: string,
    range: string,
    bytes: Uint8Array | null,
    extraHeaders: Request["headers"],
    signal: AbortSignal,
  ): Promise<number | "all"> {
    const headers = {
      ...extraHeaders,
      "content-range": `bytes ${range}`,
      "content-length": String(bytes?.length ?? 0),
    };
    const body = bytes === null ? {} : { data: slicesOf(bytes) };
    const response = await this.#send({ method: "PUT", url, headers, ...body }, signal);
    await readText(response.data);
    if (response.status !== STATUS_INCOMPLETE) return "all";
    // The header has the last byte that Google has stored, as in `bytes=0-42`. It is absent if Google has none.
    const lastByte = /-(\d+)$/.exec(response.headers["range"] ?? "")?.[1];
    return lastByte === undefined ? 0 : Number(lastByte) + 1;
  }

  async delete(key: string, signal: AbortSignal): Promise<void> {
    try {
      const { data } = await this.#send({ method: "DELETE", url: this.#url("", key) }, signal);
      await readText(data);
    } catch (thrown) {
      if (!(thrown instanceof ResponseError && thrown.status === 404)) throw thrown;
    }
  }

  #url(root: "" | "/upload", key?: string): string {
    const objects = `${this.#storage.apiEndpoint}${root}/storage/v1/b/${this.#settings.bucket}/o`;
    return key === undefined ? objects : `${objects}/${encodeURIComponent(key)}`;
  }

  async #send(request: Request, signal: AbortSignal): Promise<Response> {
    const { transporter, credentials } = await this.#logIn(signal);
    const encoding = this.#isBounded ? { "accept-encoding": "identity" } : {};
    const options = {
      ...request,
      ...(this.#isBounded ? { compress: false } : {}),
      headers: { ...request.headers, ...encoding, ...Object.fromEntries(credentials) },
      signal,
      redirect: "follow",
      responseType: "stream",
      validateStatus: () => true,
    } as const;
    const { status, headers, data } = await transporter.request<Readable>(options);
    if (status < 300 || (status === STATUS_INCOMPLETE && request.method === "PUT"))
      return { status, headers: Object.fromEntries(headers), data };
    throw new ResponseError(status, await readText(data));
  }

  /**
   * Logs in, and returns the headers with the token, which the library caches. Requests go to `transporter`, which never logs in
   * by itself, so that each failed login passes through here.
   */
  async #logIn(signal: AbortSignal): Promise<Login> {
    const { authClient } = this.#storage.storageTransport;
    // The library never ends a login whose response was cut short, and all later logins of that client would wait for it. So if
    // the request is aborted during the login, later requests get a new client.
    const replaceClient = (): void => void (this.#storage = this.#newStorage());
    signal.addEventListener("abort", replaceClient);
    try {
      const client = await authClient.getClient();
      return { transporter: client.transporter, credentials: await client.getRequestHeaders() };
    } catch (thrown) {
      const advice = this.#settings.credentials.kind === "environment" ? NO_IDENTITY_ADVICE : null;
      throw toLoginError(thrown, "the login to Google", advice);
    } finally {
      signal.removeEventListener("abort", replaceClient);
    }
  }

  #newStorage(): Google.Storage {
    const { endpoint, credentials } = this.#settings;
    return new this.#sdk.Storage({
      // No request names a project. Without one, the library would run gcloud to find it.
      projectId: "unused",
      // The library refuses a URL with a user and a password, and would quote both. Requests have a token instead.
      ...(endpoint === null ? {} : { apiEndpoint: endpoint.replace(/(?<=^\w+:\/\/)[^/]*@/, "") }),
      ...loginOptions(this.#sdk, credentials),
    });
  }
}

/** Formats the bytes from `start` up to `end` for a Content-Range header. A star stands for no bytes, or for an unknown total. */
function contentRangeOf(start: number, end: number, total: number | "*"): string {
  return start === end ? `*/${total}` : `${start}-${end - 1}/${total}`;
}

function asBuffer({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}

function infoOf({ name = "", size, timeCreated = "" }: Google.FileMetadata): ObjectInfo {
  return {
    key: name,
    bytes: Number(size),
    owner: null,
    modifiedMs: Date.parse(timeCreated) || null,
  };
}

/** What Google says about a failure. A proxy may send the fields without `error`, or text. */
interface Problem {
  readonly error?: Problem;
  readonly message?: string;
  readonly errors?: readonly { readonly reason?: string }[];
}

class ResponseError extends Error {
  readonly status: number;
  /** Google's reason, such as "retentionPolicyNotMet". */
  readonly code: string | undefined;

  constructor(status: number, body: string) {
    const { message = body, errors } = parseProblem(body);
    super(message);
    this.status = status;
    this.code = errors?.[0]?.reason;
  }
}

function parseProblem(body: string): Problem {
  try {
    const parsed = JSON.parse(body) as Problem;
    return parsed.error ?? parsed;
  } catch {
    return {};
  }
}
