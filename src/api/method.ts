/**
 * Describes RPCs and protobuf messages at run time, for code that works with any of them, such as the JSON gateway. The generated
 * files in `gen` have the descriptions.
 */

type MethodKind = "unary" | "serverStream" | "bidiStream";

/** An RPC, with the encoders and decoders for servers and clients. */
export interface MethodSpec<Request, Response, Kind extends MethodKind = MethodKind> {
  /** `/package.Service/Method`. */
  readonly path: string;
  /** `package.Service`. */
  readonly service: string;
  readonly name: string;
  readonly kind: Kind;
  /** The REST paths at which the JSON gateway serves the method; empty if it does not. */
  readonly rest: readonly string[];
  /** Names of the messages in `gen/registry.ts`. */
  readonly requestType: string;
  readonly responseType: string;
  /** All encoders write into one buffer (`writer.ts`). They return a view of it, valid until anything else is encoded. */
  readonly encodeRequest: (message: Request) => Uint8Array;
  readonly decodeRequest: (buffer: Uint8Array, start?: number, end?: number) => Request;
  readonly encodeResponse: (message: Response) => Uint8Array;
  readonly decodeResponse: (buffer: Uint8Array, start?: number, end?: number) => Response;
}

/** A method whose message types are not known at compile time: its encoders need a cast. */
export type AnyMethod = Omit<MethodSpec<unknown, unknown>, "encodeRequest" | "encodeResponse"> & {
  readonly encodeRequest: (message: never) => Uint8Array;
  readonly encodeResponse: (message: never) => Uint8Array;
};

/** Whether JSON leaves the field out, so that a strict parser of etcd's JSON accepts the message. Only integers and booleans. */
export function isLeftOutOfJson(type: AnyMessage, field: FieldSpec): boolean {
  return field.number > 1000 && type.fullName === "etcdserverpb.HashKVResponse";
}

export interface FieldSpec {
  /** The name in the `.proto` file and in JSON. */
  readonly name: string;
  /** The property of the TypeScript type. For a field of a oneof, the value of `kind`. */
  readonly property: string;
  readonly number: number;
  readonly type:
    | "bool"
    | "bytes"
    | "string"
    | "int32"
    | "uint32"
    | "int64"
    | "uint64"
    | "enum"
    | "message";
  /** Name of the message or enum; null for other types. */
  readonly typeName: string | null;
  readonly repeated: boolean;
  /** Whether a 64-bit integer is represented as a bigint, as IDs are, instead of as a number. */
  readonly id: boolean;
  /** The oneof's name in the `.proto` file; null if the field is in none. */
  readonly oneof: string | null;
}

/** A message type that is not known at compile time. Its objects have the properties that `fields` lists. */
export interface AnyMessage {
  readonly fullName: string;
  readonly fields: readonly FieldSpec[];
  readonly create: (init?: object | null) => object;
  readonly encode: (message: object) => Uint8Array;
  readonly decode: (buffer: Uint8Array, start?: number, end?: number) => object;
}

/** Bundles the functions of one message type and erases that type, so that all messages fit into one registry. */
export function defineMessage<T extends object>(
  fullName: string,
  create: (init?: Partial<T> | null) => T,
  encode: (message: T) => Uint8Array,
  decode: (buffer: Uint8Array, start?: number, end?: number) => T,
  fields: readonly FieldSpec[],
): AnyMessage {
  return {
    fullName,
    fields,
    create: create as AnyMessage["create"],
    encode: encode as AnyMessage["encode"],
    decode,
  };
}
