/**
 * Converts the errors of the S3, Google Cloud Storage, and Azure libraries to `StoreError`s, by their network codes, HTTP
 * statuses, and causes.
 */
import { inspect } from "node:util";
import { QuorateError } from "../base/errors.ts";
import { adviceForCodes, quoteCodes } from "./error-codes.ts";
import { COLD_ADVICE, StoreError, type StoreErrorKind } from "./store.ts";

export type ErrorKinds = Readonly<Record<string, StoreErrorKind>>;

const NETWORK: ErrorKinds = {
  CERT_HAS_EXPIRED: "unreachable",
  DEPTH_ZERO_SELF_SIGNED_CERT: "unreachable",
  EAI_AGAIN: "unreachable",
  ECONNREFUSED: "unreachable",
  ECONNRESET: "unreachable",
  EHOSTUNREACH: "unreachable",
  ENETUNREACH: "unreachable",
  ENOTFOUND: "unreachable",
  EPIPE: "unreachable",
  ERR_PROXY_TUNNEL: "unreachable",
  ERR_TLS_CERT_ALTNAME_INVALID: "unreachable",
  ETIMEDOUT: "unreachable",
  SELF_SIGNED_CERT_IN_CHAIN: "unreachable",
  TimeoutError: "unreachable",
  UND_ERR_CONNECT_TIMEOUT: "unreachable",
  UND_ERR_SOCKET: "unreachable",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: "unreachable",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "unreachable",
};
const BY_STATUS: Readonly<Record<number, StoreErrorKind>> = {
  301: "invalid",
  401: "credentials",
  403: "denied",
  404: "notFound",
  507: "full",
};
const CAUSE_DEPTH_MAX = 4;
/**
 * Messages of Amazon's object lock, MinIO's lock, and Google's holds. Only the message identifies these errors: their code is
 * that of a missing permission or an invalid request.
 */
const IMMUTABLE = /protected by object lock|WORM protected|is under active \S+ hold/i;
/** The advice that is the same for all providers. */
const ADVICE: Partial<Record<StoreErrorKind, string>> = {
  immutable:
    "the bucket does not allow replacing or deleting the object until its retention or hold ends",
  cold: COLD_ADVICE,
};

/** An Error, or the `error` object of a response, which Google's library throws as it is. */
interface ErrorLike {
  readonly name?: string;
  readonly message?: unknown;
  readonly code?: unknown;
  readonly cause?: unknown;
  readonly status?: number;
  readonly statusCode?: number;
  readonly response?: { readonly status?: number };
  readonly $metadata?: { readonly httpStatusCode?: number };
}

function isErrorLike(thrown: unknown): thrown is ErrorLike {
  return typeof thrown === "object" && thrown !== null;
}

/**
 * Converts any thrown value to a `StoreError`. `where` names the object or bucket in the message. `advise` returns what the user
 * can do, for cases in which the store's own message does not say it. Its text must not quote the response.
 */
export function toStoreError(
  thrown: unknown,
  where: string,
  kinds: ErrorKinds,
  signal: AbortSignal | undefined,
  advise: (kind: StoreErrorKind) => string | null = () => null,
): StoreError {
  if (thrown instanceof StoreError) return thrown;
  if (signal?.aborted === true) return new StoreError("aborted", `${where}: aborted`, thrown);
  const text = describeError(thrown);
  const kind = IMMUTABLE.test(text) ? "immutable" : kindOf(thrown, kinds);
  const advice = ADVICE[kind] ?? advise(kind);
  const sentence = (what: string, todo: string | null): string =>
    `${where}: ${what}${todo === null ? "" : `; ${todo}`}`;
  const status = isErrorLike(thrown) ? statusOf(thrown) : 0;
  const brief = sentence(quoteCodes(thrown, status), advice ?? adviceForCodes(thrown, kind));
  return new StoreError(kind, sentence(text, advice), thrown, brief);
}

/**
 * Converts an error of a login service. A rejected request means bad credentials, unless the service is overloaded or broken.
 *
 * The libraries' errors quote the request and the response, which may have tokens. So the result has only the code and the
 * status, and no cause.
 */
export function toLoginError(thrown: unknown, where: string, advice: string | null): StoreError {
  // Quorate's own errors are about the token file, and quote nothing.
  if (thrown instanceof QuorateError)
    return new StoreError("credentials", `${where}: ${thrown.message}`);
  const status = isErrorLike(thrown) ? statusOf(thrown) : 0;
  const kindIfAnswered = status === 429 || status >= 500 ? "failed" : "credentials";
  const kind = kindOf(thrown, {}) === "unreachable" ? "unreachable" : kindIfAnswered;
  const todo = [adviceForCodes(thrown, kind), advice].filter((each) => each !== null);
  return new StoreError(kind, [`${where}: ${quoteCodes(thrown, status)}`, ...todo].join("; "));
}

/**
 * Returns the kind of an error by its name, its code, or the HTTP status. `kinds` has the names and codes of the store itself. If
 * none is known, looks at the error's cause and inner errors: a refused connection to two addresses is an AggregateError.
 */
function kindOf(thrown: unknown, kinds: ErrorKinds, depth = 0): StoreErrorKind {
  if (!isErrorLike(thrown) || depth > CAUSE_DEPTH_MAX) return "failed";
  const names = [String(thrown.name), String(thrown.code)];
  // A Map, because the response chooses the name, and an object would also have a value for "constructor".
  const table = new Map(Object.entries({ ...NETWORK, ...kinds }));
  const known = names.map((name) => table.get(name)).find(Boolean);
  const kind = known ?? BY_STATUS[statusOf(thrown)];
  if (kind !== undefined) return kind;
  const parts = [thrown.cause, ...(thrown instanceof AggregateError ? thrown.errors : [])];
  const found = parts.map((part) => kindOf(part, kinds, depth + 1));
  return found.find((each) => each !== "failed") ?? "failed";
}

/** S3 has the status in `$metadata`, Azure in `statusCode`, Google in `code`, `status` or `response`. */
function statusOf({ $metadata, statusCode, status, response, code }: ErrorLike): number {
  return $metadata?.httpStatusCode ?? statusCode ?? status ?? response?.status ?? Number(code);
}

/** Describes a thrown value as "title: message: inner errors", and leaves out whatever is empty, generic, or repeated. */
function describeError(thrown: unknown): string {
  if (!isErrorLike(thrown)) return String(thrown);
  const { name = "Error", code } = thrown;
  const inner = thrown instanceof AggregateError ? thrown.errors.map(describeError).join(", ") : "";
  // Errors of Azure have their name in the code, and the id and the time of the request in the message.
  const title = name === "RestError" && typeof code === "string" && code !== "" ? code : name;
  const [message = ""] = messageOf(thrown).split("\nRequestId:");
  const text = [message, inner].filter((part) => part !== "" && part !== title).join(": ");
  const needsTitle = title !== "Error" && title !== "AggregateError" && !text.startsWith(title);
  if (needsTitle) return [title, text].filter((part) => part !== "").join(": ");
  if (text !== "") return text;
  const status = statusOf(thrown);
  return Number.isNaN(status) ? "no reason was given" : `the response has status ${status}`;
}

/** Returns the error's message as text. In Google's library, `message` can be the body of a response: an object, or empty. */
function messageOf(thrown: ErrorLike): string {
  const { message } = thrown;
  return message === undefined
    ? inspect(thrown, { breakLength: Infinity })
    : describeError(message);
}
