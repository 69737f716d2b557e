import type { Key } from "../base/bytes.ts";
import type { CachedRecord } from "./value-cache.ts";

/** A version of a key, as the index knows it. Its record may be in memory or only in the store. */
export class Version {
  readonly key: Key;
  /** create_revision: main revision of the first put since the key was absent. */
  readonly create: number;
  /** mod_revision. */
  readonly main: number;
  readonly sub: number;
  /** 1 for the first put since the key was absent. */
  readonly version: number;
  readonly #cached: CachedRecord | null;
  #record: Uint8Array | null = null;

  constructor(
    key: Key,
    create: number,
    main: number,
    sub: number,
    version: number,
    cached: CachedRecord | null,
  ) {
    this.key = key;
    this.create = create;
    this.main = main;
    this.sub = sub;
    this.version = version;
    this.#cached = cached;
  }

  /**
   * The encoded KeyValue from the cache, or null. The cache may still have the record after a newer version has replaced it. The
   * record is copied on first use, since most writes do not ask for the previous value.
   */
  get record(): Uint8Array | null {
    if (this.#cached !== null) this.#record ??= this.#cached.record;
    return this.#record;
  }
}
