/**
 * Stores backups in a bucket of Amazon S3 or of a compatible server such as Ceph or MinIO. The driver in this file only makes the
 * requests, and `BucketStore` adds deadlines and retries. The SDK is loaded when the first bucket is opened.
 *
 * By default the SDK adds checksums that several compatible servers reject. Uploads cannot go without a checksum, because buckets
 * with Object Lock require one. So they carry an MD5, which all servers know, unless the settings say otherwise. Backups are
 * verified with their own SHA-256.
 */
import type * as S3 from "@aws-sdk/client-s3";
import { createHash } from "node:crypto";
import { Agent as HttpAgent } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import { Readable } from "node:stream";
import { BucketStore, type StoreLimits } from "./bucket-store.ts";
import { slicesOf } from "./parts.ts";
import { fromS3Error } from "./s3-errors.ts";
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
import { toLoginError } from "./store-errors.ts";
import type { ObjectStore, StoreError } from "./store.ts";

export interface S3Settings {
  readonly bucket: string;
  readonly region: string | null;
  /** `https://host[:port]`; null: Amazon's endpoint of the region. */
  readonly endpoint: string | null;
  /** Whether URLs are `https://endpoint/bucket/key` instead of `https://bucket.endpoint/key`. */
  readonly forcePathStyle: boolean;
  /** WhenSupported: CRC32 as by Amazon's own clients, instead of MD5. */
  readonly checksums: "WhenRequired" | "WhenSupported";
  /** CA certificates of the endpoint, PEM; null: those of the system. */
  readonly ca: string | null;
  /** Null: the SDK's default chain (environment, web identity of the pod, instance). */
  readonly credentials: S3Credentials | null;
  /** How new objects are stored; null: as the bucket says. */
  readonly objects: S3ObjectSettings | null;
}

/** Null fields leave it to the bucket. */
export interface S3ObjectSettings {
  readonly storageClass: string | null;
  readonly encryption: {
    readonly algorithm: "AES256" | "aws:kms" | "aws:kms:dsse";
    /** Null: the key of the bucket, or Amazon's. */
    readonly kmsKeyId: string | null;
  } | null;
  readonly objectLock: {
    readonly mode: "Governance" | "Compliance";
    readonly days: number;
  } | null;
}

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string | null;
}

/** Servers other than Amazon's ignore the region, but signatures require one. */
const DEFAULT_REGION = "us-east-1";
/** The names under which an object's metadata records the backup that owns the object, and the `put` call that wrote it. */
const OWNER_METADATA = "quorate-backup";
const WRITE_ID_METADATA = "quorate-write";
/** The prefix of a page token that this driver has made itself (see `list`). The last key of the previous page follows it. */
const OWN_TOKEN_PREFIX = "\0";
const CRC32: S3.ChecksumAlgorithm = "CRC32";
const DAY_MS = 86_400_000;

type Sdk = typeof S3;

/** Where a new object goes, and how it is stored. Uploads in one request and multipart uploads share these parameters. */
interface Target extends Pick<
  S3.CreateMultipartUploadRequest,
  | "Metadata"
  | "ObjectLockMode"
  | "ObjectLockRetainUntilDate"
  | "SSEKMSKeyId"
  | "ServerSideEncryption"
  | "StorageClass"
> {
  readonly Bucket: string;
  readonly Key: string;
}

/**
 * Opens a store in the bucket, without sending a request. The caller must close it. Rejects with "failed" for invalid settings.
 */
export async function openS3(settings: S3Settings, limits?: StoreLimits): Promise<ObjectStore> {
  const sdk = await import("@aws-sdk/client-s3");
  try {
    return new BucketStore(new S3Driver(sdk, settings), limits);
  } catch (thrown) {
    throw fromS3Error(thrown, settings);
  }
}

function configOf(settings: S3Settings): S3.S3ClientConfig {
  const { endpoint, ca, credentials } = settings;
  const checksums = settings.checksums === "WhenRequired" ? "WHEN_REQUIRED" : "WHEN_SUPPORTED";
  // `proxyEnv` makes the agents honor HTTPS_PROXY, HTTP_PROXY, and NO_PROXY.
  const agent = { keepAlive: true, proxyEnv: process.env };
  return {
    region: settings.region ?? DEFAULT_REGION,
    forcePathStyle: settings.forcePathStyle,
    requestChecksumCalculation: checksums,
    responseChecksumValidation: checksums,
    // "Expect: 100-continue" would use connections of the SDK's own agent, which does not know `ca`.
    expectContinueHeader: false,
    maxAttempts: 1, // `BucketStore` does the retries.
    requestHandler: {
      httpsAgent: new HttpsAgent({ ...agent, ...(ca === null ? {} : { ca }) }),
      httpAgent: new HttpAgent(agent),
    },
    ...(endpoint === null ? {} : { endpoint }),
    ...(credentials === null ? {} : { credentials: sdkCredentials(credentials) }),
  };
}

/**
 * Returns a function that finds credentials in the SDK's default chain, which may log in. Each call uses a new chain, because a
 * chain that is reused renews its credentials in the background, and prints the responses of failed logins.
 */
function loginOf(sdk: Sdk, config: S3.S3ClientConfig): S3.S3Client["config"]["credentials"] {
  return async () => {
    try {
      return await new sdk.S3Client(config).config.credentials();
    } catch (thrown) {
      throw toLoginError(thrown, "the login to Amazon", null);
    }
  };
}

function sdkCredentials({ sessionToken, ...keys }: S3Credentials): {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
} {
  return { ...keys, ...(sessionToken === null ? {} : { sessionToken }) };
}

class S3Driver implements StoreDriver {
  readonly #sdk: Sdk;
  readonly #client: S3.S3Client;
  readonly #settings: S3Settings;

  constructor(sdk: Sdk, settings: S3Settings) {
    this.#sdk = sdk;
    const config = configOf(settings);
    this.#client = new sdk.S3Client({ credentials: loginOf(sdk, config), ...config });
    this.#settings = settings;
    // The body is sent as a stream of small slices, so that the idle timeout sees the progress of a slow upload. It becomes a
    // stream only in the step "deserialize", which a request passes after it is signed. If it were a stream from the start, the
    // SDK would leave it unsigned, or send it in an encoding that not every server knows.
    this.#client.middlewareStack.add(
      (next) => (args) => {
        const request = args.request as { body?: unknown };
        if (request.body instanceof Uint8Array) request.body = slicesOf(request.body);
        return next(args);
      },
      { step: "deserialize" },
    );
  }

  uri(key: string): string {
    return `s3://${this.#settings.bucket}/${key}`;
  }

  explain(thrown: unknown, key: string | null, signal: AbortSignal): StoreError {
    return fromS3Error(thrown, this.#settings, key, signal);
  }

  async head(key: string, abortSignal: AbortSignal): Promise<StoredObject> {
    const command = new this.#sdk.HeadObjectCommand({ Bucket: this.#settings.bucket, Key: key });
    const found = await this.#client
      .send(command, { abortSignal })
      .catch(async (thrown: unknown) => {
        throw await this.#withReason(thrown, key, abortSignal);
      });
    return {
      key,
      bytes: found.ContentLength ?? 0,
      owner: found.Metadata?.[OWNER_METADATA] ?? null,
      writeId: found.Metadata?.[WRITE_ID_METADATA] ?? null,
      modifiedMs: found.LastModified?.getTime() ?? null,
    };
  }

  /**
   * Returns the error to report for a failed HEAD request. Its response has no body, so a revoked key looks like a missing
   * permission. A GET request that is rejected in the same way has the reason.
   */
  async #withReason(headError: unknown, key: string, signal: AbortSignal): Promise<unknown> {
    const statusOf = (error: unknown): number | undefined =>
      error instanceof this.#sdk.S3ServiceException ? error.$metadata.httpStatusCode : undefined;
    const status = statusOf(headError);
    if (status !== 400 && status !== 403) return headError;
    try {
      (await this.read(key, 0, signal)).body.on("error", () => {}).destroy();
    } catch (getError) {
      if (statusOf(getError) === status) return getError;
    }
    return headError;
  }

  /**
   * Lists one page. A listing begins with version 2 of ListObjects, and continues with the server's tokens. A server that knows
   * only version 1 answers too, but sends no token. The driver then makes its own token from the last key of the page. For such a
   * token, it uses version 1 and passes that key as `Marker`.
   */
  async list({ prefix, token, objectsMax }: PageQuery, abortSignal: AbortSignal): Promise<Page> {
    const { ListObjectsCommand, ListObjectsV2Command } = this.#sdk;
    const query = {
      Bucket: this.#settings.bucket,
      Prefix: prefix || undefined,
      MaxKeys: objectsMax,
    };
    const Marker =
      token?.startsWith(OWN_TOKEN_PREFIX) === true ? token.slice(OWN_TOKEN_PREFIX.length) : null;
    const page: S3.ListObjectsV2Output =
      Marker === null
        ? await this.#client.send(
            new ListObjectsV2Command({ ...query, ContinuationToken: token }),
            { abortSignal },
          )
        : await this.#client.send(new ListObjectsCommand({ ...query, Marker }), { abortSignal });
    // A real listing has at least one of these fields. Any other response must not pass for an empty bucket.
    if ((page.IsTruncated ?? page.Name ?? page.Contents) === undefined)
      throw new Error("the response is not a list of objects");
    const objects = (page.Contents ?? []).map(({ Key = "", Size = 0, LastModified }) => ({
      key: Key,
      bytes: Size,
      owner: null,
      modifiedMs: LastModified?.getTime() ?? null,
    }));
    const afterLastKeyToken = `${OWN_TOKEN_PREFIX}${objects.at(-1)?.key ?? Marker ?? ""}`;
    return {
      objects,
      next: page.IsTruncated === true ? page.NextContinuationToken || afterLastKeyToken : null,
    };
  }

  async read(Key: string, offset: number, abortSignal: AbortSignal): Promise<Download> {
    const Range = offset === 0 ? undefined : `bytes=${offset}-`;
    const command = new this.#sdk.GetObjectCommand({ Bucket: this.#settings.bucket, Key, Range });
    const { Body, ETag, ContentLength, ContentRange } = await this.#client.send(command, {
      abortSignal,
    });
    if (!(Body instanceof Readable)) throw new Error("the response has no body");
    return { body: Body, version: ETag, contentLength: ContentLength, contentRange: ContentRange };
  }

  upload(Key: string, { owner, writeId }: WriterLabels): Upload {
    const { bucket: Bucket, objects } = this.#settings;
    const Metadata = { [OWNER_METADATA]: owner, [WRITE_ID_METADATA]: writeId };
    const target: Target = { Bucket, Key, Metadata, ...headersOf(objects) };
    const Parts: S3.CompletedPart[] = [];
    let UploadId: string | undefined;
    const add = async ({ index, bytes }: Part, abortSignal: AbortSignal): Promise<void> => {
      UploadId ??= await this.#createUpload(target, abortSignal);
      const PartNumber = index + 1;
      const part = new this.#sdk.UploadPartCommand({
        Bucket,
        Key,
        UploadId,
        PartNumber,
        ...this.#bodyOf(bytes),
      });
      const { ETag, ChecksumCRC32 } = await this.#client.send(part, { abortSignal });
      Parts[index] = { PartNumber, ETag, ChecksumCRC32 };
    };
    return {
      add,
      finish: async (last, abortSignal) => {
        // An object with only one part needs no multipart upload.
        if (last.index === 0) {
          const whole = new this.#sdk.PutObjectCommand({ ...target, ...this.#bodyOf(last.bytes) });
          await this.#client.send(whole, { abortSignal });
          return;
        }
        // The last part is empty if the object's size is a multiple of the part size. It is uploaded already if an earlier call
        // of `finish` has failed only in the request below.
        const isLastPartMissing = last.bytes.length > 0 && Parts.length === last.index;
        if (isLastPartMissing) await add(last, abortSignal);
        const complete = new this.#sdk.CompleteMultipartUploadCommand({
          Bucket,
          Key,
          UploadId,
          MultipartUpload: { Parts },
        });
        await this.#client.send(complete, { abortSignal });
      },
      // The upload is aborted, because the provider would charge for its abandoned parts forever.
      discard: async (abortSignal) => {
        if (UploadId !== undefined) await this.#abortUploads(Key, abortSignal, UploadId);
      },
    };
  }

  async #createUpload(target: Target, abortSignal: AbortSignal): Promise<string> {
    // An earlier attempt may have left an unfinished upload of this object.
    await this.#abortUploads(target.Key, abortSignal);
    // Amazon rejects a part whose kind of checksum was not announced here.
    const announced =
      this.#settings.checksums === "WhenSupported" ? { ChecksumAlgorithm: CRC32 } : {};
    const create = new this.#sdk.CreateMultipartUploadCommand({ ...target, ...announced });
    const { UploadId } = await this.#client.send(create, { abortSignal });
    if (UploadId === undefined) throw new Error("the response has no upload id");
    return UploadId;
  }

  #bodyOf(
    Body: Uint8Array,
  ): Pick<S3.UploadPartCommandInput, "Body" | "ContentMD5" | "ChecksumAlgorithm"> {
    return this.#settings.checksums === "WhenSupported"
      ? { Body, ChecksumAlgorithm: CRC32 }
      : { Body, ContentMD5: createHash("md5").update(Body).digest("base64") };
  }

  /**
   * Aborts the upload `uploadId`, or all unfinished uploads of this object. Errors are ignored: some servers do not list uploads,
   * or do not permit it.
   */
  async #abortUploads(Key: string, abortSignal: AbortSignal, uploadId?: string): Promise<void> {
    const Bucket = this.#settings.bucket;
    const list = new this.#sdk.ListMultipartUploadsCommand({ Bucket, Prefix: Key });
    try {
      const found =
        uploadId === undefined
          ? ((await this.#client.send(list, { abortSignal })).Uploads ?? [])
          : [{ Key, UploadId: uploadId }];
      for (const upload of found) {
        const { UploadId } = upload;
        const abort = new this.#sdk.AbortMultipartUploadCommand({ Bucket, Key, UploadId });
        if (upload.Key === Key) await this.#client.send(abort, { abortSignal });
      }
    } catch {
      // Errors are ignored, as the method's comment explains.
    }
  }

  async delete(Key: string, abortSignal: AbortSignal): Promise<void> {
    await this.#abortUploads(Key, abortSignal);
    const command = new this.#sdk.DeleteObjectCommand({ Bucket: this.#settings.bucket, Key });
    await this.#client.send(command, { abortSignal }).catch((thrown: unknown) => {
      // Amazon reports success for a key that does not exist, but some other servers report an error.
      if (!(thrown instanceof Error && thrown.name === "NoSuchKey")) throw thrown;
    });
  }

  close(): void {
    this.#client.destroy();
  }
}

function headersOf(objects: S3ObjectSettings | null): Omit<Target, "Bucket" | "Key"> {
  const { storageClass = null, encryption = null, objectLock = null } = objects ?? {};
  return {
    ...(storageClass === null ? {} : { StorageClass: storageClass as S3.StorageClass }),
    ...(encryption === null ? {} : { ServerSideEncryption: encryption.algorithm }),
    ...(encryption?.kmsKeyId ? { SSEKMSKeyId: encryption.kmsKeyId } : {}),
    ...(objectLock === null
      ? {}
      : {
          ObjectLockMode: objectLock.mode === "Compliance" ? "COMPLIANCE" : "GOVERNANCE",
          ObjectLockRetainUntilDate: new Date(Date.now() + objectLock.days * DAY_MS),
        }),
  };
}
