/**
 * Describes a failed request to a store by its error code and HTTP status alone (see `StoreError.brief`). The messages of the
 * libraries quote responses and certificates, so this file has its own words for the common codes.
 */
import type { StoreErrorKind } from "./store.ts";

/** The form of the providers' and Node's codes, such as "KMS.DisabledException", "invalid_grant", or "ECONNRESET". */
const CODE = /^[A-Za-z][\w.]{0,63}$/;
/** Names that the libraries give to an error that has no code. */
const GENERIC =
  /^((Aggregate|Fetch|Gaxios|Range|Rest|Syntax|Type|Unknown)?Error|Unknown|PARSE_ERROR)$/;
const CAUSE_DEPTH_MAX = 4;

const UNKNOWN_CA = "the endpoint's certificate is self-signed or from a CA that is not trusted";
const WRONG_REGION = "check the region of the store";
const ADVICE_BY_CODE: ReadonlyMap<string, string> = new Map([
  ["AccountIsDisabled", "the storage account is disabled"],
  ["AuthorizationHeaderMalformed", `${WRONG_REGION}, and the access key`],
  ["CERT_HAS_EXPIRED", "the endpoint's certificate has expired"],
  ["CredentialsProviderError", "the store has no key, and no identity was found that works"],
  ["DEPTH_ZERO_SELF_SIGNED_CERT", UNKNOWN_CA],
  ["EAI_AGAIN", "DNS does not answer for the endpoint's host name"],
  ["ECONNREFUSED", "the connection was refused: check the endpoint's host and port"],
  ["ECONNRESET", "the connection broke"],
  ["ENOENT", "the file with the token or the credentials does not exist"],
  ["ENOTFOUND", "the host name does not resolve: check the endpoint"],
  ["EPROTO", "the TLS handshake failed: check whether the endpoint uses http or https"],
  [
    "ERR_INVALID_CHAR",
    "the credentials have a character that is not allowed, such as a line break",
  ],
  ["ERR_PROXY_TUNNEL", "the proxy did not connect to the endpoint"],
  ["ERR_TLS_CERT_ALTNAME_INVALID", "the endpoint's certificate is for another host name"],
  ["ETIMEDOUT", "the endpoint does not answer in time"],
  ["IllegalLocationConstraintException", WRONG_REGION],
  ["SELF_SIGNED_CERT_IN_CHAIN", UNKNOWN_CA],
  ["UNABLE_TO_GET_ISSUER_CERT_LOCALLY", UNKNOWN_CA],
  ["UNABLE_TO_VERIFY_LEAF_SIGNATURE", UNKNOWN_CA],
  ["invalid_grant", "check that the key and its service account exist, and the clock of this node"],
]);
const ADVICE_BY_KIND: Partial<Record<StoreErrorKind, string>> = {
  credentials: "check the credentials",
  notFound: "check that the bucket exists at this endpoint",
};

/** Returns a text such as "NoSuchBucket (status 404)". `status` is ignored unless it is the HTTP status of a failure. */
export function quoteCodes(thrown: unknown, status: number): string {
  const code = codeOf(thrown);
  const isFailure = Number.isInteger(status) && status >= 300 && status < 600;
  if (code !== null) return isFailure ? `${code} (status ${status})` : code;
  return isFailure ? `the response has status ${status}` : "no valid response was received";
}

/** Returns what the message of the provider or of Node would have told the user, or null. */
export function adviceForCodes(thrown: unknown, kind: StoreErrorKind): string | null {
  return ADVICE_BY_CODE.get(codeOf(thrown) ?? "") ?? ADVICE_BY_KIND[kind] ?? null;
}

interface CodedError {
  readonly name?: unknown;
  readonly code?: unknown;
  readonly cause?: unknown;
  /** Microsoft's login has a general code, such as "invalid_client", and the number by which it documents the reason. */
  readonly errorCode?: unknown;
  readonly errorNo?: unknown;
  /** Google's login has its code in the body of the response. */
  readonly response?: { readonly data?: { readonly error?: unknown } | null } | null;
}

function codeOf(thrown: unknown, depth = 0): string | null {
  if (typeof thrown !== "object" || thrown === null || depth > CAUSE_DEPTH_MAX) return null;
  const { name, code, cause, errorCode, errorNo, response }: CodedError = thrown;
  const reason = typeof errorNo === "number" ? `AADSTS${errorNo}` : null;
  const own = [response?.data?.error, reason, errorCode, code, name].find(isCode);
  const inner: unknown = thrown instanceof AggregateError ? thrown.errors[0] : cause;
  return own ?? codeOf(inner, depth + 1);
}

function isCode(value: unknown): value is string {
  return typeof value === "string" && CODE.test(value) && !GENERIC.test(value);
}
