import type { KeyValue as WireKeyValue } from "../api/gen/mvcc.ts";
import { equalBytes } from "../base/bytes.ts";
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

  /**
   * The form for `JSON.stringify`. The lease is a decimal string. The key and the value are strings, or Buffers if they are not
   * UTF-8, so `Buffer.from` restores either from the parsed JSON. The method is optional in the type only, because programs write
   * object literals of this type in their tests.
   */
  toJSON?(): unknown {
    return { ...readable(this), lease: String(this.lease) };
  }
}

// `console.log` shows the key and the value as text.
Object.defineProperty(KeyValue.prototype, Symbol.for("nodejs.util.inspect.custom"), {
  value(this: KeyValue): object {
    return readable(this);
  },
});

function readable(row: KeyValue): object {
  const { createRevision, modRevision, version, lease } = row;
  const [key, value] = [textOrBuffer(row.key), textOrBuffer(row.value)];
  return { key, value, createRevision, modRevision, version, lease };
}

function textOrBuffer(bytes: Uint8Array): string | Buffer {
  const text = toText(bytes);
  return equalBytes(Buffer.from(text), bytes) ? text : Buffer.from(bytes);
}

export function toKeyValue(wire: WireKeyValue | null): KeyValue | null {
  return wire === null ? null : new KeyValue(wire);
}
