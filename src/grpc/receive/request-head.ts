/**
 * Parses and checks the headers of an HTTP/2 request, which together are its head. Section numbers refer to RFC 9113.
 *
 * A client sends nearly the same headers with each call of a method. So a connection keeps the head that it has built, and reuses
 * it for each request that repeats it (`repeatsHead`).
 */
import { CONNECTION_FIELDS } from "../frame.ts";
import type { Method, Router } from "../service.ts";
import { Status } from "../service.ts";

/** How the messages of a call are compressed. */
export const Encoding = { identity: 0, gzip: 1, unknown: 2 } as const;
export type Encoding = (typeof Encoding)[keyof typeof Encoding];

export interface RequestHead {
  readonly names: readonly string[];
  /**
   * The value for each of `names`. Do not read grpc-timeout from here: requests that share this head may differ in it, and this
   * is the value of the first one.
   */
  readonly values: readonly string[];
  /**
   * A bit mask in which each of `names` has set its bit (`bitOf`). Every call looks for optional headers, and a bit that is not
   * set shows without a search that a header is absent.
   */
  readonly nameBits: number;
  /** The index of grpc-timeout in `names`; -1 if it is absent. */
  readonly timeoutAt: number;
  /** The value of `:method`, such as POST. */
  readonly verb: string;
  readonly path: string;
  readonly isGrpc: boolean;
  readonly encoding: Encoding;
  readonly contentLength: number | null;
  /** The gRPC method that `path` names; null if there is none, or if the request is not gRPC. */
  readonly method: Method | null;
  /** What violates HTTP/2, so that the stream is reset with PROTOCOL_ERROR; null if nothing does. */
  readonly malformed: string | null;
  /** The error with which the call ends at once; null if it can be served. */
  readonly error: RequestError | null;
}

export interface RequestError {
  readonly status: Status;
  readonly text: string;
}

const TIMEOUT = "grpc-timeout";
const PSEUDO_FIELDS: ReadonlySet<string> = new Set([":method", ":scheme", ":path", ":authority"]);
/** A valid field name: a lower-case token (section 8.2.1). */
const NAME = /^[!#$%&'*+\-.^_`|~0-9a-z]+$/;
/** NUL, CR and LF. A string, because linters reject control characters in a regular expression. */
const FORBIDDEN_VALUE = new RegExp(`[${"\0\r\n"}]`);
const DIGITS = /^\d{1,15}$/;

/** Whether the fields are those of `head`, except for the value of grpc-timeout. */
export function repeatsHead(
  head: RequestHead,
  names: readonly string[],
  values: readonly string[],
  count: number,
): boolean {
  if (count !== head.names.length) return false;
  for (let at = 0; at < count; at++) {
    if (names[at] !== head.names[at]) return false;
    if (values[at] !== head.values[at] && at !== head.timeoutAt) return false;
  }
  return true;
}

/** The first value of a field. */
export function valueIn(head: RequestHead, name: string): string | undefined {
  const at = (head.nameBits & bitOf(name)) === 0 ? -1 : head.names.indexOf(name);
  return at < 0 ? undefined : head.values[at];
}

/** Hashes a name to one of 30 bits. Different names may get the same bit. */
function bitOf(name: string): number {
  return 1 << ((name.length + name.charCodeAt(0)) % 30);
}

/** Builds a head from a copy of the first `count` fields. What is wrong with them goes into `malformed` and `error`. */
export function buildHead(
  router: Router,
  fields: {
    readonly names: readonly string[];
    readonly values: readonly string[];
    readonly count: number;
  },
): RequestHead {
  const names = fields.names.slice(0, fields.count);
  const values = fields.values.slice(0, fields.count);
  const find = (name: string): string | undefined => {
    const at = names.indexOf(name);
    return at < 0 ? undefined : values[at];
  };
  const verb = find(":method") ?? "";
  const path = find(":path") ?? "";
  const contentType = find("content-type") ?? "";
  const isGrpc = isGrpcType(contentType);
  const encoding = toEncoding(find("grpc-encoding"));
  const method = isGrpc ? (router.get(path) ?? null) : null;
  return {
    names,
    values,
    nameBits: names.reduce((bits, name) => bits | bitOf(name), 0),
    timeoutAt: names.indexOf(TIMEOUT),
    verb,
    path,
    isGrpc,
    encoding,
    contentLength: toLength(find("content-length")),
    method,
    malformed: findFault(names, values),
    error: isGrpc
      ? findCallError(router, method, { verb, path, encoding: find("grpc-encoding") ?? "" })
      : null,
  };
}

/** Whether a header list is that of a gRPC call. For a list that was cut off at the size limit, and so gets no head. */
export function isGrpcHeaderList(
  names: readonly string[],
  values: readonly string[],
  count: number,
): boolean {
  const at = names.indexOf("content-type");
  return at >= 0 && at < count && isGrpcType(values[at] ?? "");
}

/** Accepts `application/grpc`, also followed by `+proto` or `;charset=…`. `application/grpc-web` is another protocol. */
function isGrpcType(contentType: string): boolean {
  const type = contentType.toLowerCase();
  if (!type.startsWith("application/grpc")) return false;
  const next = type.charAt("application/grpc".length);
  return next === "" || next === "+" || next === ";";
}

function toEncoding(name: string | undefined): Encoding {
  if (name === undefined || name === "identity" || name === "") return Encoding.identity;
  return name === "gzip" ? Encoding.gzip : Encoding.unknown;
}

function toLength(text: string | undefined): number | null {
  return text !== undefined && DIGITS.test(text) ? Number(text) : null;
}

/** Returns how the headers violate sections 8.2 and 8.3, or null if they do not. */
function findFault(names: readonly string[], values: readonly string[]): string | null {
  let hasSeenRegularField = false;
  const seenPseudoFields = new Set<string>();
  for (const [at, name] of names.entries()) {
    const value = values[at] ?? "";
    if (FORBIDDEN_VALUE.test(value)) return `a control character in ${name}`;
    if (name.startsWith(":")) {
      if (hasSeenRegularField) return `${name} after a regular field`;
      if (!PSEUDO_FIELDS.has(name)) return `${name} in a request`;
      if (seenPseudoFields.has(name)) return `${name} twice`;
      seenPseudoFields.add(name);
    } else {
      hasSeenRegularField = true;
      const fault = findFieldFault(name, value);
      if (fault !== null) return fault;
    }
  }
  const path = values[names.indexOf(":path")];
  if (!seenPseudoFields.has(":method") || !seenPseudoFields.has(":scheme"))
    return "a pseudo-header is missing";
  if (path === undefined || path === "") return "no :path";
  return null;
}

function findFieldFault(name: string, value: string): string | null {
  if (!NAME.test(name)) return "a field name with characters outside a lower-case token";
  if (CONNECTION_FIELDS.has(name)) return `${name} belongs to HTTP/1.1`;
  if (name === "te" && value !== "trailers") return "te other than trailers";
  if (name === "content-length" && !DIGITS.test(value)) return "a content-length that is no number";
  return null;
}

/** Whether trailers violate the rules for fields. Pseudo-headers are not allowed in them either. */
export function hasFaultyTrailers(
  names: readonly string[],
  values: readonly string[],
  count: number,
): boolean {
  for (let at = 0; at < count; at++) {
    const name = names[at] ?? "";
    const value = values[at] ?? "";
    if (FORBIDDEN_VALUE.test(value) || findFieldFault(name, value) !== null) return true;
  }
  return false;
}

/** Returns the error with which a gRPC call ends at once, or null. The errors have the texts of grpc-go. */
function findCallError(
  router: Router,
  method: Method | null,
  request: { readonly verb: string; readonly path: string; readonly encoding: string },
): RequestError | null {
  if (request.verb !== "POST") {
    return {
      status: Status.internal,
      text: `http2Server.operateHeaders parsed a :method field: ${request.verb} which should be POST`,
    };
  }
  if (method === null)
    return { status: Status.unimplemented, text: unknownMethodText(router, request.path) };
  if (toEncoding(request.encoding) === Encoding.unknown) {
    const name = JSON.stringify(request.encoding);
    return {
      status: Status.unimplemented,
      text: `grpc: Decompressor is not installed for grpc-encoding ${name}`,
    };
  }
  return null;
}

function unknownMethodText(router: Router, path: string): string {
  const name = path.startsWith("/") ? path.slice(1) : path;
  const slash = name.lastIndexOf("/");
  if (slash < 0) return `malformed method name: ${JSON.stringify(path)}`;
  const service = name.slice(0, slash);
  const prefix = `/${service}/`;
  for (const known of router.keys()) {
    if (known.startsWith(prefix))
      return `unknown method ${name.slice(slash + 1)} for service ${service}`;
  }
  return `unknown service ${service}`;
}
