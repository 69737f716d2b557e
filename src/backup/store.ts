/**
 * Defines the object store, which holds backups as named objects in a bucket (`bucket-store.ts`) or in a directory (`claim.ts`).
 * In this folder, "store" means such an object store, not a member's data, and a key is the name of an object.
 */

/** The kind of a failure, which decides what a user has to do. */
export type StoreErrorKind =
  /** No connection: wrong name, port, network or certificate. */
  | "unreachable"
  /** The credentials are missing, unknown to the store, or expired. */
  | "credentials"
  /** The credentials are valid but lack the permission. */
  | "denied"
  /** The bucket, the directory or the object does not exist. */
  | "notFound"
  /** The object exists, and another backup wrote it (see `PutOptions.owner`). */
  | "conflict"
  /** A retention policy, lock or hold forbids replacing or deleting the object. */
  | "immutable"
  /** The store rejects a setting, such as its region. A retry cannot help. */
  | "invalid"
  /** The object is in a storage tier from which it must be brought back before it can be read. */
  | "cold"
  /** No space left. */
  | "full"
  /** The call's signal was aborted. */
  | "aborted"
  /** Anything else. A retry may help. */
  | "failed";

export const COLD_ADVICE =
  "the file is in a cold storage tier: bring it back before a restore, and check the bucket's lifecycle rules";

/** The only error that a store throws. Its message names the object or endpoint, never a secret. */
export class StoreError extends Error {
  override readonly name = "StoreError";
  readonly kind: StoreErrorKind;
  readonly #brief: string;

  /** `brief` must be given if `message` quotes a response. */
  constructor(kind: StoreErrorKind, message: string, cause?: unknown, brief = message) {
    super(message, cause === undefined ? undefined : { cause });
    this.kind = kind;
    this.#brief = brief;
  }

  /** The message with only the codes and the status of a response, for readers who may not see what the endpoint serves. */
  get brief(): string {
    return this.#brief;
  }
}

export interface ObjectInfo {
  readonly key: string;
  readonly bytes: number;
  /** Uid of the backup that wrote the object; null if the store does not know it or another program wrote the object. */
  readonly owner: string | null;
  /** When the object was written, by the clock of the store, which may count whole seconds; null if the store does not say. */
  readonly modifiedMs: number | null;
}

export interface PutOptions {
  /** Uid of the backup. An object of another owner is never replaced: `put` rejects with "conflict". */
  readonly owner: string;
  readonly signal: AbortSignal;
}

/** Every method rejects with a `StoreError`. Keys are relative paths with `/`; no part is empty, `.` or `..`. */
export interface ObjectStore {
  /** For messages: `s3://bucket/key`, `file:///mount/key`. */
  uri(key: string): string;
  /** Rejects unless the store can be reached and read with these credentials, below `prefix` if given. Writes nothing. */
  probe(signal: AbortSignal, prefix?: string): Promise<void>;
  /**
   * Writes all of `body` or nothing: the object appears when it is complete. Buffers a bounded part in memory. Resolves with the
   * number of bytes. An error that `body` throws is passed on.
   */
  put(key: string, body: AsyncIterable<Uint8Array>, options: PutOptions): Promise<number>;
  get(key: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
  head(key: string, signal: AbortSignal): Promise<ObjectInfo | null>;
  /** Rejects if an existing object cannot be read now, for example with "cold". Absent in a store without tiers. */
  checkReadable?(object: ObjectInfo, signal: AbortSignal): Promise<void>;
  /** All objects whose key begins with `prefix`, in any order. Rejects if the store does not list them all. */
  list(prefix: string, signal: AbortSignal): AsyncIterable<ObjectInfo>;
  /** Resolves also if there is no such object. */
  delete(key: string, signal: AbortSignal): Promise<void>;
  close(): void;
}

/** How Amazon, Azure, and Google say that a whole bucket is gone. */
const NO_BUCKET = /NoSuchBucket|ContainerNotFound|bucket does not exist/;

/**
 * Like `head`, but resolves with null only if a listing confirms that the object is gone. A gateway in front of a store that is
 * down may answer every request with 404, and the response to HEAD has no body that would show it.
 */
export async function lookUp(
  store: ObjectStore,
  key: string,
  signal: AbortSignal,
): Promise<ObjectInfo | null> {
  const found = await store.head(key, signal);
  if (found !== null) return found;
  try {
    for await (const object of store.list(key, signal)) if (object.key === key) return object;
  } catch (thrown) {
    if (!(thrown instanceof StoreError) || thrown.kind !== "notFound") throw thrown;
    if (!NO_BUCKET.test(thrown.message))
      throw new StoreError(
        "unreachable",
        `cannot tell whether ${store.uri(key)} exists, because the store itself was not found: check that it is available at its address`,
        thrown,
      );
  }
  return null;
}

/** Returns the error that a read of the object gets because it is in a cold tier, or null. Rejects with any other error. */
export async function coldErrorOf(
  store: ObjectStore,
  object: ObjectInfo,
  signal: AbortSignal,
): Promise<StoreError | null> {
  try {
    await store.checkReadable?.(object, signal);
    return null;
  } catch (thrown) {
    if (thrown instanceof StoreError && thrown.kind === "cold") return thrown;
    throw thrown;
  }
}

/** Reads a whole object. Rejects with "failed" if it is longer than `bytesMax`. */
export async function getSmall(
  store: ObjectStore,
  key: string,
  bytesMax: number,
  signal: AbortSignal,
): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of store.get(key, signal)) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new StoreError("failed", `${store.uri(key)} is too large`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Throws "failed" for a key that could leave the directory or that stores interpret differently. */
export function checkKey(key: string): void {
  const parts = key.split("/");
  const isBad = parts.some((part) => part === "" || part === "." || part === "..");
  if (isBad || key.includes("\0"))
    throw new StoreError("failed", `${JSON.stringify(key)} is not a valid object key`);
}

/** Turns a "notFound" error into null, for an object that may be absent. Rethrows every other error. */
export function nullIfNotFound(thrown: unknown): null {
  if (thrown instanceof StoreError && thrown.kind === "notFound") return null;
  throw thrown;
}
