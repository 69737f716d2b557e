/** The command line of a transfer, as the builders of Jobs in `../jobs/` write it. */
import { parseArgs } from "node:util";
import type { RestoreTarget } from "../../archive/restore-point.ts";
import { parseTime } from "../../base/time-text.ts";
import { decodeLoosely } from "../../base/text.ts";
import { readUserBytes } from "../../base/user-file.ts";
import { parseDuration } from "../../process/duration.ts";
import { azureCredentials, openAzure } from "../azure.ts";
import { ClaimStore } from "../claim.ts";
import { GOOGLE_EXCHANGE, type GcsCredentials, openGcs } from "../gcs.ts";
import { type S3Settings, openS3 } from "../s3.ts";
import { SealedStore } from "../sealed-store.ts";
import type { ObjectStore } from "../store.ts";
import { TransferError } from "./result.ts";

const TEXTS = [
  // all commands
  "result",
  "deadline-seconds",
  "store",
  "store-dir",
  "claim-root",
  "s3-bucket",
  "s3-region",
  "s3-endpoint",
  "s3-checksums",
  "s3-ca-file",
  "s3-storage-class",
  "s3-encryption",
  "s3-kms-key-id",
  "s3-lock-mode",
  "s3-lock-days",
  "gcs-bucket",
  "gcs-endpoint",
  "gcs-key-file",
  "gcs-identity-provider",
  "gcs-token-file",
  "azure-account",
  "azure-container",
  "azure-endpoint",
  "encryption-key-file",
  // backup, delete
  "path",
  "backup-namespace",
  "backup-name",
  "backup-uid",
  "cluster",
  "server-version",
  "endpoints",
  "tls-dir",
  "server-names",
  "root-passwords",
  "source",
  "compression",
  // restore, verify
  "key",
  "sha256",
  "follow",
  "cluster-id",
  "user",
  "password-file",
  "data-dir",
  "nonce",
  "member",
  "initial-cluster",
  "initial-cluster-token",
  "peer-urls",
  "bump-revision",
  "incarnation",
  "quorate",
  // archive
  "interval",
  "base-every",
  "window",
  "host",
  "port",
  "to-time",
  "to-revision",
  "prefix",
  "dir",
] as const;
const S3_ENCRYPTIONS = ["AES256", "aws:kms", "aws:kms:dsse"] as const;
const S3_LOCK_MODES = ["Governance", "Compliance"] as const;
const KEY_VARIABLES = [
  "AWS_ACCESS_KEY_ID",
  "AWS_SECRET_ACCESS_KEY",
  "AWS_SESSION_TOKEN",
  "AZURE_STORAGE_KEY",
];
const FLAGS = ["s3-path-style", "verify", "in-place"] as const;

export type TextName = (typeof TEXTS)[number];
export type FlagName = (typeof FLAGS)[number];

/** Throws "Misconfigured" for a missing, unknown or invalid flag. */
export class TransferOptions {
  readonly #texts: ReadonlyMap<string, string>;
  readonly #flags: ReadonlySet<string>;

  constructor(args: readonly string[]) {
    const options = Object.fromEntries([
      ...TEXTS.map((name) => [name, { type: "string" as const }]),
      ...FLAGS.map((name) => [name, { type: "boolean" as const }]),
    ]) as Record<string, { type: "string" | "boolean" }>;
    try {
      const { values } = parseArgs({ args: [...args], options, strict: true });
      const given = Object.entries(values);
      this.#texts = new Map(given.flatMap(([k, v]) => (typeof v === "string" ? [[k, v]] : [])));
      this.#flags = new Set(given.flatMap(([name, value]) => (value === true ? [name] : [])));
    } catch (thrown) {
      const reason = thrown instanceof Error ? thrown.message : String(thrown);
      throw new TransferError("Misconfigured", reason, thrown);
    }
  }

  has(name: FlagName): boolean {
    return this.#flags.has(name);
  }

  /** Null if the flag is absent or empty. */
  text(name: TextName): string | null {
    const value = this.#texts.get(name) ?? "";
    return value === "" ? null : value;
  }

  required(name: TextName): string {
    return this.text(name) ?? misconfigured(`--${name} is missing`);
  }

  /** Content of the file that the flag names; null if the flag is absent. */
  file(name: TextName): string | null {
    const path = this.text(name);
    if (path === null) return null;
    try {
      return decodeLoosely(readUserBytes(path, `--${name}=${path}`));
    } catch (thrown) {
      return misconfigured(thrown instanceof Error ? thrown.message : String(thrown));
    }
  }

  count(name: TextName, fallback: number): number {
    const text = this.text(name);
    if (text === null) return fallback;
    const count = Number(text);
    return /^\d+$/.test(text) && Number.isSafeInteger(count)
      ? count
      : misconfigured(`--${name}=${text} must be a whole number`);
  }

  /** Milliseconds, from a duration such as 1h30m. */
  duration(name: TextName, fallback: string): number {
    const text = this.text(name) ?? fallback;
    const ms = parseDuration(text);
    return ms !== null && ms > 0
      ? ms
      : misconfigured(`--${name}=${text} must be a duration, such as 5s, 10m or 6h`);
  }

  choice<const T extends string>(name: TextName, values: readonly T[], fallback: T): T {
    const text = this.text(name) ?? fallback;
    const found = values.find((value) => value === text);
    return found ?? misconfigured(`--${name}=${text} must be one of ${values.join(", ")}`);
  }
}

function misconfigured(reason: string): never {
  throw new TransferError("Misconfigured", reason);
}

/** The state that an archive is restored to. */
export function restoreTargetOf(options: TransferOptions): RestoreTarget {
  const [time, revision] = [options.text("to-time"), options.text("to-revision")];
  if (time !== null && revision !== null)
    misconfigured("--to-time and --to-revision exclude each other: leave one out");
  if (time !== null) return { kind: "time", unixMs: timeOf("--to-time", time) };
  if (revision === null) return { kind: "end" };
  return { kind: "revision", revision: options.count("to-revision", 0) };
}

function timeOf(name: string, text: string): number {
  try {
    return parseTime(name, text);
  } catch (thrown) {
    return misconfigured(thrown instanceof Error ? thrown.message : String(thrown));
  }
}

export async function openStore(options: TransferOptions): Promise<ObjectStore> {
  trimCredentials();
  return new SealedStore(await openPlainStore(options), options.text("encryption-key-file"));
}

/**
 * A Secret that was made from a file gives a Job's variables the file's newline and byte-order mark. The operator's check of the
 * store ignores those too. The variables themselves change, because Amazon's library reads them.
 */
function trimCredentials(): void {
  for (const name of KEY_VARIABLES) {
    const value = process.env[name];
    if (value !== undefined) process.env[name] = value.trim();
  }
}

async function openPlainStore(options: TransferOptions): Promise<ObjectStore> {
  const directory = options.text("store-dir");
  if (directory !== null) {
    if (options.text("store") !== null)
      misconfigured("--store-dir and --store exclude each other: leave one out");
    return new ClaimStore(directory);
  }
  if (options.text("store") === null && options.text("s3-bucket") === null)
    misconfigured(
      "--s3-bucket is missing: name a bucket, a directory with --store-dir, or another --store",
    );
  switch (options.choice("store", ["s3", "gcs", "azure", "claim"], "s3")) {
    case "s3":
      return await openS3(s3Settings(options));
    case "gcs":
      return await openGcs({
        bucket: options.required("gcs-bucket"),
        endpoint: options.text("gcs-endpoint"),
        credentials: gcsCredentials(options),
      });
    case "azure":
      return await openAzure({
        account: options.required("azure-account"),
        container: options.required("azure-container"),
        endpoint: options.text("azure-endpoint"),
        credentials: azureCredentials(process.env),
      });
    case "claim":
      return new ClaimStore(options.required("claim-root"));
  }
}

export function gcsCredentials(options: TransferOptions): GcsCredentials {
  const json = options.file("gcs-key-file");
  if (json !== null) return { kind: "key", json };
  const provider = options.text("gcs-identity-provider");
  if (provider === null) return { kind: "environment" };
  const tokenFile = options.required("gcs-token-file");
  return { kind: "federation", provider, tokenFile, exchangeUrl: GOOGLE_EXCHANGE };
}

/** Credentials come from the SDK's default chain: environment variables, or the pod's ServiceAccount. */
export function s3Settings(options: TransferOptions): S3Settings {
  const hasEncryption = options.text("s3-encryption") !== null;
  const days = options.count("s3-lock-days", 0);
  return {
    bucket: options.required("s3-bucket"),
    region: options.text("s3-region"),
    endpoint: options.text("s3-endpoint"),
    forcePathStyle: options.has("s3-path-style"),
    checksums: options.choice("s3-checksums", ["WhenRequired", "WhenSupported"], "WhenRequired"),
    ca: options.file("s3-ca-file"),
    credentials: null,
    objects: {
      storageClass: options.text("s3-storage-class"),
      encryption: hasEncryption
        ? {
            algorithm: options.choice("s3-encryption", S3_ENCRYPTIONS, "aws:kms"),
            kmsKeyId: options.text("s3-kms-key-id"),
          }
        : null,
      objectLock:
        days === 0
          ? null
          : { mode: options.choice("s3-lock-mode", S3_LOCK_MODES, "Governance"), days },
    },
  };
}
