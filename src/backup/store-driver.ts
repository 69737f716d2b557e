/**
 * What `BucketStore` needs from S3, Google Cloud Storage or Azure Blob Storage. A driver only makes requests: it has no
 * deadline, retries nothing, and throws the errors of its library. Every call may be repeated after a failure.
 */
import type { Readable } from "node:stream";
import type { ObjectInfo, StoreError } from "./store.ts";

export interface StoreDriver {
  uri(key: string): string;
  /** `key`: null for an error of the whole bucket. */
  explain(thrown: unknown, key: string | null, signal: AbortSignal): StoreError;
  /** Throws an error of the kind "notFound" if there is no such object. */
  head(key: string, signal: AbortSignal): Promise<StoredObject>;
  list(query: PageQuery, signal: AbortSignal): Promise<Page>;
  /** Asks for the bytes from `offset` on. */
  read(key: string, offset: number, signal: AbortSignal): Promise<Download>;
  /** Sends no request. */
  upload(key: string, marks: Marks): Upload;
  /** Resolves also if there is no such object. */
  delete(key: string, signal: AbortSignal): Promise<void>;
  close?(): void;
}

/** Stored in the metadata of an object. */
export interface Marks {
  readonly owner: string;
  /** Random for each `put`, which recognizes its object by it if the last response is lost. */
  readonly writeId: string;
}

export interface StoredObject extends ObjectInfo {
  readonly writeId: string | null;
}

export interface PageQuery {
  readonly prefix: string;
  /** `next` of the previous page. */
  readonly token?: string;
  /** Absent: as many as the store puts into a page. */
  readonly objectsMax?: number;
}

export interface Page {
  /** May be empty although more pages follow. */
  readonly objects: readonly ObjectInfo[];
  /** Null: this is the last page. */
  readonly next: string | null;
}

/** A response with the headers that it has. */
export interface Download {
  readonly body: Readable;
  /** Changes when the object is replaced. */
  readonly version: string | undefined;
  readonly contentLength: number | undefined;
  readonly contentRange: string | undefined;
  /** Of the whole object, if the store tells one and its library does not check it. */
  readonly checksum?: Checksum | undefined;
}

export interface Checksum {
  update(bytes: Uint8Array): void;
  matches(): boolean;
}

export interface Part {
  /** From 0. */
  readonly index: number;
  /** Of its first byte in the object. */
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** Gets the parts in order, each one until a call succeeds. */
export interface Upload {
  /** For each part of `PART_BYTES`. */
  add(part: Part, signal: AbortSignal): Promise<void>;
  /** Makes the object appear. The last part is shorter, and may be empty. */
  finish(last: Part, signal: AbortSignal): Promise<void>;
  /** Deletes the parts after a failure. Absent if the store does that itself. */
  discard?(signal: AbortSignal): Promise<void>;
}
