/**
 * Reads the flags for password logins: `--auth-token` and `--auth-token-ttl`, which set the token that a user gets after logging
 * in, and `--bcrypt-cost`.
 */
import { JWT_METHODS, JwtTokens } from "../../../src/auth/jwt.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { readUserBytes, readUserPem } from "../../../src/base/user-file.ts";
import { parseDuration } from "../../../src/process/duration.ts";
import { throwConfigError } from "./flag.ts";
import { FLAGS, type MemberFlags } from "./flags.ts";

const JWT_TTL_DEFAULT_MS = 5 * 60_000;
const BCRYPT_COST_MIN = 4;
const BCRYPT_COST_MAX = 31;

/** The parsed value of `--auth-token`. With the kind `none`, no login succeeds, so only certificates identify users. */
export type AuthTokenOptions =
  | { readonly kind: "none" }
  | { readonly kind: "simple"; readonly ttlMs: number }
  | {
      readonly kind: "jwt";
      readonly method: string;
      /** The names of the two key files. */
      readonly publicKey: string | null;
      readonly privateKey: string | null;
      readonly ttlMs: number;
    };

export interface AuthConfig {
  readonly authToken: AuthTokenOptions;
  readonly bcryptCost: number;
}

/** Parses the flags for authentication. The key files are read later, by `openTokens`. */
export function readAuth(flags: MemberFlags, warnings: string[]): AuthConfig {
  let bcryptCost = flags["bcrypt-cost"];
  if (bcryptCost < BCRYPT_COST_MIN || bcryptCost > BCRYPT_COST_MAX) {
    const given = `--bcrypt-cost=${bcryptCost}`;
    bcryptCost = Number(FLAGS["bcrypt-cost"].default);
    warnings.push(
      `${given} is not between ${BCRYPT_COST_MIN} and ${BCRYPT_COST_MAX}: using ${bcryptCost}`,
    );
  }
  const simpleTtlMs = 1000 * flags["auth-token-ttl"];
  return { authToken: parseAuthToken(flags["auth-token"], simpleTtlMs, warnings), bcryptCost };
}

/** Parses a value such as `simple` or `jwt,sign-method=RS256,priv-key=key.pem,ttl=10m`. */
function parseAuthToken(text: string, simpleTtlMs: number, warnings: string[]): AuthTokenOptions {
  const [kind, ...rest] = text.split(",");
  const options = new Map<string, string>();
  for (const option of rest) {
    const [name = "", value, ...more] = option.split("=");
    if (value === undefined || more.length > 0 || options.has(name)) {
      throwConfigError(`--auth-token: '${option}' must be written name=value, each name once`);
    }
    options.set(name, value);
  }
  if (kind === "") {
    warnings.push("--auth-token is empty, so no user can log in with a password");
    return { kind: "none" };
  }
  if (kind === "simple") {
    if (options.size > 0)
      warnings.push("--auth-token=simple ignores its options: use --auth-token-ttl");
    return { kind, ttlMs: simpleTtlMs };
  }
  if (kind !== "jwt")
    throwConfigError(`--auth-token=${text} must be simple, or jwt with its options`);
  return { kind: "jwt", ...jwtOptions(options, warnings) };
}

function jwtOptions(
  options: ReadonlyMap<string, string>,
  warnings: string[],
): Omit<Extract<AuthTokenOptions, { kind: "jwt" }>, "kind"> {
  const known = ["sign-method", "pub-key", "priv-key", "ttl"];
  for (const name of options.keys()) {
    if (!known.includes(name))
      warnings.push(`--auth-token: '${name}' is ignored: it is not one of ${known.join(", ")}`);
  }
  const method = options.get("sign-method") ?? "";
  if (!JWT_METHODS.includes(method)) {
    throwConfigError(
      `--auth-token: sign-method=${method} must be one of ${JWT_METHODS.join(", ")}`,
    );
  }
  const ttl = options.get("ttl") ?? "";
  const ttlMs = ttl === "" ? JWT_TTL_DEFAULT_MS : parseDuration(ttl);
  if (ttlMs === null) {
    throwConfigError(`--auth-token: ttl=${ttl} must be a duration such as 5m`);
  }
  if (ttlMs <= 0) warnings.push(`--auth-token: with ttl=${ttl}, every token expires at once`);
  const path = (name: string): string | null => options.get(name) || null;
  return { method, publicKey: path("pub-key"), privateKey: path("priv-key"), ttlMs };
}

/** How tokens are created and checked, with the keys loaded. */
export type TokenScheme =
  | { readonly kind: "none" }
  | { readonly kind: "simple"; readonly ttlMs: number }
  | { readonly kind: "jwt"; readonly jwt: JwtTokens };

/** Loads the keys that `options` names. Throws "configuration" if a key cannot be read or has the wrong type. */
export function openTokens(options: AuthTokenOptions): TokenScheme {
  if (options.kind !== "jwt") return options;
  const { method, ttlMs } = options;
  const publicKey = readKey(method, "pub-key", options.publicKey);
  const privateKey = readKey(method, "priv-key", options.privateKey);
  try {
    return { kind: "jwt", jwt: new JwtTokens({ method, ttlMs, publicKey, privateKey }) };
  } catch (error) {
    const reason = QuorateError.from(error).message;
    throw new QuorateError("configuration", `--auth-token: ${reason}`, error);
  }
}

/**
 * Reads a key file. For the HS (HMAC) methods, every byte of the file is part of the secret, as in etcd. Nothing may be trimmed,
 * because other members and token issuers sign with the same bytes.
 */
function readKey(method: string, name: string, path: string | null): Uint8Array | null {
  if (path === null) return null;
  const read = method.startsWith("HS") ? readUserBytes : readUserPem;
  return read(path, `--auth-token: the file of ${name}, ${path},`);
}
