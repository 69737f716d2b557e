/** The parsed form of `.proto` files, from which `npm run generate` writes the TypeScript codecs in `src/api/gen`. */

export const SCALARS = ["bool", "bytes", "string", "int32", "uint32", "int64", "uint64"] as const;
export type Scalar = (typeof SCALARS)[number];

export interface Field {
  readonly doc: readonly string[];
  readonly name: string;
  readonly number: number;
  /** A scalar, or the name of a message or enum as the file has it. */
  readonly type: string;
  readonly repeated: boolean;
  /** The option `[(id) = true]`: the value needs all 64 bits and is a bigint. Other 64-bit integers are numbers. */
  readonly id: boolean;
  /** The oneof that the field belongs to; null if none. */
  readonly oneof: string | null;
}

export interface MessageType {
  readonly kind: "message";
  readonly doc: readonly string[];
  /** Unique over all files. */
  readonly name: string;
  /** The name including the package. */
  readonly fullName: string;
  readonly fields: readonly Field[];
  readonly oneofDocs: ReadonlyMap<string, readonly string[]>;
}

export interface EnumType {
  readonly kind: "enum";
  readonly doc: readonly string[];
  readonly name: string;
  readonly fullName: string;
  readonly values: readonly { readonly name: string; readonly number: number }[];
}

export interface Rpc {
  readonly name: string;
  readonly request: string;
  readonly requestStream: boolean;
  readonly response: string;
  readonly responseStream: boolean;
  /** Paths of the JSON gateway; empty if it does not serve the method. */
  readonly rest: readonly string[];
}

export interface Service {
  readonly name: string;
  readonly rpcs: readonly Rpc[];
}

export interface ProtoFile {
  /** The file's name without `.proto`. */
  readonly name: string;
  readonly doc: readonly string[];
  readonly package: string;
  readonly types: readonly (MessageType | EnumType)[];
  readonly services: readonly Service[];
}

export interface Schema {
  readonly files: readonly ProtoFile[];
  /** The key is the name without the package. */
  readonly types: ReadonlyMap<
    string,
    { readonly file: string; readonly type: MessageType | EnumType }
  >;
}

/** `range_end` -> `rangeEnd`, `peerURLs` -> `peerUrls`, `ID` -> `id`, `grantedTTL` -> `grantedTtl`. */
export function camel(name: string): string {
  const joined = name
    .replaceAll(/[A-Z]{2,}/g, (run) => run.charAt(0) + run.slice(1).toLowerCase())
    .replaceAll(/_+([A-Za-z0-9])/g, (_, letter: string) => letter.toUpperCase());
  return joined.charAt(0).toLowerCase() + joined.slice(1);
}

/** Converts a name in upper case, such as that of an enum value: `NOT_EQUAL` -> `notEqual`. */
export function camelFromUpperCase(name: string): string {
  return camel(name.toLowerCase());
}

export function pascal(name: string): string {
  const text = camel(name);
  return text.charAt(0).toUpperCase() + text.slice(1);
}
