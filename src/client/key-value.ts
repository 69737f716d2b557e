import type { KeyValue as WireKeyValue } from "../api/gen/mvcc.ts";
import { toText } from "./bytes.ts";

/** A key with its value and metadata, as reads and watches return it. */
export class KeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The revision at which the key was created. */
  readonly createRevision: number;
  /** The revision of the last write. */
  readonly modRevision: number;
  /** Number of writes since the key was created, including the first; 0 in a watch event that reports a deletion. */
  readonly version: number;
  /** 0n if the key has no lease. */
  readonly lease: bigint;

  constructor(wire: WireKeyValue) {
    this.key = wire.key;
    this.value = wire.value;
    this.createRevision = wire.createRevision;
    this.modRevision = wire.modRevision;
    this.version = wire.version;
    this.lease = wire.lease;
  }

  /** The key, decoded as UTF-8. */
  get keyText(): string {
    return toText(this.key);
  }

  /** The value, decoded as UTF-8. */
  get text(): string {
    return toText(this.value);
  }

  /** Parses the value as JSON. Throws a SyntaxError if it is not valid. */
  json(): unknown {
    return JSON.parse(this.text);
  }
}

export function toKeyValue(wire: WireKeyValue | null): KeyValue | null {
  return wire === null ? null : new KeyValue(wire);
}
