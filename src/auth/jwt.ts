/**
 * JSON Web Tokens (RFC 7519, in the compact form of RFC 7515) with etcd's claims: `username`, `revision` and `exp`. Members do
 * not store tokens, because the key is enough to verify them.
 *
 * No synchronous library can replace this file yet. 0.5.0 signs with the longest salt for PS256, PS384, and PS512, and both
 * fast-jwt and jsonwebtoken reject those tokens, which a cluster with such members still issues.
 */
import {
  constants,
  createHmac,
  createPrivateKey,
  createPublicKey,
  sign,
  verify,
  type KeyObject,
} from "node:crypto";
import { QuorateError } from "../base/errors.ts";
import { isSameSecret } from "../base/secrets.ts";

type Family = "RS" | "PS" | "ES" | "HS" | "EdDSA";

interface Method {
  readonly family: Family;
  /** The digest's name in node:crypto; empty for EdDSA. */
  readonly digest: string;
  /** OpenSSL's name of the curve, for the ES methods. */
  readonly curve: string;
}

function method(family: Family, digest: string, curve = ""): Method {
  return { family, digest, curve };
}

/** The key is the value of `alg` in a token's header (RFC 7518, RFC 8037). */
const METHODS: ReadonlyMap<string, Method> = new Map([
  ["RS256", method("RS", "sha256")],
  ["RS384", method("RS", "sha384")],
  ["RS512", method("RS", "sha512")],
  ["PS256", method("PS", "sha256")],
  ["PS384", method("PS", "sha384")],
  ["PS512", method("PS", "sha512")],
  ["ES256", method("ES", "sha256", "prime256v1")],
  ["ES384", method("ES", "sha384", "secp384r1")],
  ["ES512", method("ES", "sha512", "secp521r1")],
  ["HS256", method("HS", "sha256")],
  ["HS384", method("HS", "sha384")],
  ["HS512", method("HS", "sha512")],
  ["EdDSA", method("EdDSA", "")],
]);

export const JWT_METHODS: readonly string[] = [...METHODS.keys()];

/** The values of `KeyObject.asymmetricKeyType` that each family of methods can use. */
const KEY_TYPES: Readonly<Record<Exclude<Family, "HS">, readonly string[]>> = {
  RS: ["rsa"],
  PS: ["rsa", "rsa-pss"],
  ES: ["ec"],
  EdDSA: ["ed25519"],
};

export interface JwtOptions {
  /** One of JWT_METHODS. */
  readonly method: string;
  /** In PEM; null if it is not configured. */
  readonly publicKey: Uint8Array | null;
  /** In PEM, or for an HS method the secret itself. Null if tokens are only verified, not issued. */
  readonly privateKey: Uint8Array | null;
  readonly ttlMs: number;
}

export interface JwtClaims {
  readonly user: string;
  /** The revision of the users and roles when the token was issued, not that of the keys. */
  readonly revision: number;
}

type Body = Readonly<Record<string, unknown>>;

/** Number of tokens in the cache of verified tokens. */
const VERIFIED_MAX = 1_000;

/** An HS method has only `secret`. Any other method has `verifying`, and also `signing` if there is a private key. */
interface Keys {
  readonly secret: Uint8Array | null;
  readonly signing: KeyObject | null;
  readonly verifying: KeyObject | null;
}

export class JwtTokens {
  readonly #methodName: string;
  readonly #method: Method;
  readonly #keys: Keys;
  readonly #ttlMs: number;
  /** A cache, because verifying a signature costs more than most requests. The key is the token. */
  readonly #verified = new Map<string, Body>();

  /** Throws a "configuration" error if method and keys do not match. Its text contains nothing of a key. */
  constructor(options: JwtOptions) {
    const found = METHODS.get(options.method);
    if (found === undefined) {
      throw configurationError(`sign-method must be one of ${JWT_METHODS.join(", ")}`);
    }
    this.#methodName = options.method;
    this.#method = found;
    this.#ttlMs = options.ttlMs;
    this.#keys = readKeys(options, found);
  }

  /** False if there is only a public key. Tokens are then issued elsewhere. */
  get canSign(): boolean {
    return this.#keys.secret !== null || this.#keys.signing !== null;
  }

  /** Returns a new token. `nowMs` is the time since the epoch. Requires `canSign`. */
  sign(claims: JwtClaims, nowMs: number): string {
    const header = encodePart({ alg: this.#methodName, typ: "JWT" });
    const exp = Math.floor((nowMs + this.#ttlMs) / 1000);
    const body = encodePart({ exp, revision: claims.revision, username: claims.user });
    const text = `${header}.${body}`;
    return `${text}.${this.#sign(Buffer.from(text)).toString("base64url")}`;
  }

  /** Returns the token's claims, or null if the token is invalid or expired. */
  verify(token: string, nowMs: number): JwtClaims | null {
    const body = this.#verified.get(token) ?? this.#verifyAndCache(token);
    if (body === null) return null;
    return readClaims(body, nowMs / 1000);
  }

  /** Returns when a valid token expires, in milliseconds since the epoch. */
  expiryOf(token: string): number {
    const exp = (this.#verified.get(token) ?? this.#verifyAndCache(token))?.["exp"];
    return Math.min(
      Number.MAX_SAFE_INTEGER,
      typeof exp === "number" ? Math.ceil(exp * 1000) : Infinity,
    );
  }

  #verifyAndCache(token: string): Body | null {
    const body = this.#verifiedBodyOf(token);
    if (body === null) return null;
    if (this.#verified.size >= VERIFIED_MAX) {
      for (const oldest of this.#verified.keys()) {
        this.#verified.delete(oldest);
        break;
      }
    }
    this.#verified.set(token, body);
    return body;
  }

  /** Returns the body of the token, or null unless the token has the configured method and a valid signature. */
  #verifiedBodyOf(token: string): Body | null {
    const parts = token.split(".");
    const [header, body, signature] = parts;
    if (header === undefined || body === undefined || signature === undefined) return null;
    if (parts.length !== 3 || decodePart(header)?.["alg"] !== this.#methodName) return null;
    const bytes = Buffer.from(signature, "base64url");
    // Node's decoder skips invalid characters. Without this check, many different texts would pass as the same signature.
    if (bytes.toString("base64url") !== signature) return null;
    if (!this.#hasValidSignature(Buffer.from(`${header}.${body}`), bytes)) return null;
    return decodePart(body);
  }

  #sign(text: Uint8Array): Buffer {
    const { family, digest } = this.#method;
    const { secret, signing } = this.#keys;
    if (secret !== null) return createHmac(digest, secret).update(text).digest();
    if (signing === null) throw configurationError("a public key cannot sign tokens");
    if (family === "EdDSA") return sign(null, text, signing);
    return sign(digest, text, {
      key: signing,
      ...this.#signatureOptions(constants.RSA_PSS_SALTLEN_DIGEST),
    });
  }

  #hasValidSignature(text: Uint8Array, signature: Buffer): boolean {
    const { family, digest } = this.#method;
    const { secret, verifying } = this.#keys;
    if (secret !== null) {
      const expected = createHmac(digest, secret).update(text).digest();
      return isSameSecret(signature, expected);
    }
    if (verifying === null) return false;
    if (family === "EdDSA") return verify(null, text, verifying, signature);
    const options = this.#signatureOptions(constants.RSA_PSS_SALTLEN_AUTO);
    return verify(digest, text, { key: verifying, ...options }, signature);
  }

  /** RFC 7518 requires a salt as long as the digest. Like etcd, a member accepts one of any length. */
  #signatureOptions(saltLength: number): object {
    switch (this.#method.family) {
      case "PS":
        return { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength };
      case "ES":
        // RFC 7518 requires the two numbers of the signature side by side, not in Node's default encoding, DER.
        return { dsaEncoding: "ieee-p1363" };
      default:
        return {};
    }
  }
}

function readKeys(options: JwtOptions, { family, curve }: Method): Keys {
  const { privateKey, publicKey } = options;
  if (family === "HS") {
    if (privateKey === null || privateKey.length === 0) {
      throw configurationError(`${options.method} needs a secret: add priv-key=FILE`);
    }
    return { secret: Buffer.from(privateKey), signing: null, verifying: null };
  }
  const signing = privateKey === null ? null : parseKey(createPrivateKey, privateKey, "priv-key");
  const configured = publicKey === null ? null : parseKey(createPublicKey, publicKey, "pub-key");
  const verifying = configured ?? (signing === null ? null : createPublicKey(signing));
  if (verifying === null) {
    throw configurationError(
      `${options.method} needs a key: add priv-key=FILE, or pub-key=FILE to verify tokens`,
    );
  }
  for (const key of signing === null ? [verifying] : [signing, verifying]) {
    const hasKeyType = KEY_TYPES[family].includes(key.asymmetricKeyType ?? "");
    const isOnCurve = curve === "" || key.asymmetricKeyDetails?.namedCurve === curve;
    if (!hasKeyType || !isOnCurve)
      throw configurationError(`the key has the wrong type for ${options.method}`);
  }
  if (signing !== null && !createPublicKey(signing).equals(verifying)) {
    throw configurationError(
      "pub-key and priv-key do not belong together: use both files of one key pair",
    );
  }
  return { secret: null, signing, verifying };
}

function parseKey(parse: (pem: Buffer) => KeyObject, pem: Uint8Array, name: string): KeyObject {
  try {
    return parse(Buffer.from(pem));
  } catch (error) {
    throw configurationError(
      `the file of ${name} has no PEM key that can be read without a passphrase`,
      error,
    );
  }
}

/** Returns null if the token has expired (`exp`), is not valid yet (`nbf`), or has a missing or malformed claim. */
function readClaims(claims: Body, nowSeconds: number): JwtClaims | null {
  const { username, revision, exp, nbf } = claims;
  if (exp !== undefined && (typeof exp !== "number" || nowSeconds >= exp)) return null;
  if (nbf !== undefined && (typeof nbf !== "number" || nowSeconds < nbf)) return null;
  if (typeof username !== "string" || typeof revision !== "number") return null;
  return { user: username, revision };
}

function encodePart(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}

/** Decodes a part of a token. Returns null unless the part is a JSON object. */
function decodePart(part: string): Body | null {
  try {
    const value: unknown = JSON.parse(Buffer.from(part, "base64url").toString("utf8"));
    const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
    return isObject ? (value as Body) : null;
  } catch {
    return null;
  }
}

function configurationError(message: string, cause?: unknown): QuorateError {
  return new QuorateError("configuration", message, cause);
}
