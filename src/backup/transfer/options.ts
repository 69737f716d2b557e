/**
 * Turns the flags of `quorate archive` and `quorate-operator transfer` into the objects that several of their commands need: an
 * object store, a cluster to read from, and a moment in an archive. `misconfigured` throws, and so ends the command.
 */
import type { RestoreTarget } from "../../archive/restore-point.ts";
import { parseTime } from "../../base/time-text.ts";
import { decodeText } from "../../base/text.ts";
import { decodePemFile, readUserBytes } from "../../base/user-file.ts";
import type { TlsOptions } from "../../client/client.ts";
import { type FlagValues, splitList } from "../../process/flag.ts";
import { ArchiveStore } from "../archiver/archive-store.ts";
import type { FetchOptions } from "../archiver/fetch.ts";
import { archiveFolder } from "../archiver/layout.ts";
import { azureCredentials, openAzure } from "../azure.ts";
import { ClaimStore } from "../claim.ts";
import type { PLACE, RELAYED, RELAY_KEY, SOURCE, STORE, TARGET } from "../flags.ts";
import { GOOGLE_EXCHANGE, type GcsCredentials, openGcs } from "../gcs.ts";
import type { TransferIo } from "../program.ts";
import { openRelay } from "../relay.ts";
import { type S3Settings, openS3 } from "../s3.ts";
import { SealedStore } from "../sealed-store.ts";
import type { ObjectStore } from "../store.ts";
import { misconfigured, toFailure } from "./result.ts";
import { readRootPasswords } from "./root-passwords.ts";
import type { SourceOptions } from "./source.ts";

type StoreOptions = FlagValues<typeof STORE>;

const RELAY_KEY_BYTES_MIN = 16;
const CREDENTIAL_VARIABLES = [
  "AWS_ACCESS_KEY_ID",
  "AWS_SECRET_ACCESS_KEY",
  "AWS_SESSION_TOKEN",
  "AZURE_STORAGE_KEY",
];

export function required<Name extends string>(
  options: NoInfer<Readonly<Record<Name, string | null>>>,
  name: Name,
): string {
  return options[name] ?? misconfigured(`--${name} is missing`);
}

/** Content of the file that the flag names; null if the flag is absent. */
function readFileOfFlag(options: StoreOptions, name: "gcs-key-file" | "s3-ca-file"): string | null {
  const path = options[name];
  if (path === null) return null;
  const where = `--${name}=${path}`;
  try {
    const bytes = readUserBytes(path, where);
    return name === "s3-ca-file" ? decodePemFile(bytes).toString() : decodeText(where, bytes);
  } catch (thrown) {
    return misconfigured(toFailure(thrown).message);
  }
}

/** Returns how to connect to the cluster that is backed up or archived. */
export function sourceOf(options: FlagValues<typeof SOURCE>): Omit<SourceOptions, "signal"> {
  // Each login reads the file again. Reading it now reports a wrong file at the start.
  readRootPasswords(options["root-passwords"]);
  const folder = options["tls-dir"];
  const [ca, cert, key] = ["ca.crt", "tls.crt", "tls.key"].map((name) => ({
    file: `${folder}/${name}`,
  }));
  return {
    endpoints: splitList(required(options, "endpoints")),
    credentials: folder === null ? {} : { tls: { ca, cert, key, ...serverNameOf(options) } },
    passwordsFile: options["root-passwords"],
    policy: options.source,
  };
}

export function serverNameOf(options: FlagValues<typeof SOURCE>): Pick<TlsOptions, "serverName"> {
  return options["server-names"].length === 0 ? {} : { serverName: options["server-names"] };
}

export function archiveIn(store: ObjectStore, options: FlagValues<typeof PLACE>): ArchiveStore {
  return new ArchiveStore(store, archiveFolder(options.path, required(options, "cluster")));
}

/** Returns what to fetch from an archive: the time or revision, and the cluster. */
export function fetchOptionsOf(
  options: FlagValues<typeof TARGET>,
  archive: ArchiveStore,
  io: TransferIo,
): FetchOptions {
  return { archive, target: restoreTargetOf(options), clusterId: options["cluster-id"], ...io };
}

/** Returns `--to-time` or `--to-revision` as it was given, to pass on to `quorate snapshot`. */
export function targetFlags(options: FlagValues<typeof TARGET>): string[] {
  const names = (["to-time", "to-revision"] as const).filter((name) => options[name] !== null);
  return names.map((name) => `--${name}=${options[name]}`);
}

/** The state that an archive is restored to. */
export function restoreTargetOf(options: FlagValues<typeof TARGET>): RestoreTarget {
  const [time, revision] = [options["to-time"], options["to-revision"]];
  if (time !== null && revision !== null)
    misconfigured("--to-time and --to-revision are mutually exclusive: remove one");
  if (time !== null) return { kind: "time", unixMs: parseTimeFlag("--to-time", time) };
  return revision === null ? { kind: "end" } : { kind: "revision", revision };
}

function parseTimeFlag(name: string, text: string): number {
  try {
    return parseTime(name, text);
  } catch (thrown) {
    return misconfigured(toFailure(thrown).message);
  }
}

/** Opens the object store that the flags name. With `--encryption-key-file`, it encrypts and decrypts the objects. */
export async function openStore(options: StoreOptions): Promise<SealedStore> {
  trimCredentials();
  return new SealedStore(await openUnencryptedStore(options), options["encryption-key-file"]);
}

/** Opens the object store that a restore reads. A pod that cannot mount the volume with the backups reads it through a relay. */
export async function openRestoreStore(
  options: StoreOptions & FlagValues<typeof RELAYED>,
): Promise<SealedStore> {
  if (options.relay === null) return await openStore(options);
  const relay = openRelay(options.relay, relayKeyOf(options));
  return new SealedStore(relay, options["encryption-key-file"]);
}

export function relayKeyOf(options: FlagValues<typeof RELAY_KEY>): Uint8Array {
  const path = required(options, "relay-key-file");
  const key = readUserBytes(path, `--relay-key-file=${path}`);
  return key.length >= RELAY_KEY_BYTES_MIN
    ? key
    : misconfigured(`--relay-key-file=${path} must have at least ${RELAY_KEY_BYTES_MIN} bytes`);
}

/**
 * Strips whitespace from the credentials in the environment. If a Secret was made from a file, a Job's variables contain that
 * file's newline and byte-order mark. The operator ignores those too when it checks the store. The variables are changed in
 * place, because Amazon's library reads them directly.
 */
function trimCredentials(): void {
  for (const name of CREDENTIAL_VARIABLES) {
    const value = process.env[name];
    if (value !== undefined) process.env[name] = value.trim();
  }
}

async function openUnencryptedStore(options: StoreOptions): Promise<ObjectStore> {
  const directory = options["store-dir"];
  if (directory !== null) {
    if (options.store !== null)
      misconfigured("--store-dir and --store are mutually exclusive: remove one");
    return new ClaimStore(directory);
  }
  if (options.store === null && options["s3-bucket"] === null)
    misconfigured(
      "--s3-bucket is missing: specify a bucket, a directory with --store-dir, or another --store",
    );
  switch (options.store ?? "s3") {
    case "s3":
      return await openS3(s3Settings(options));
    case "gcs":
      return await openGcs({
        bucket: required(options, "gcs-bucket"),
        endpoint: options["gcs-endpoint"],
        credentials: gcsCredentials(options),
      });
    case "azure":
      return await openAzure({
        account: required(options, "azure-account"),
        container: required(options, "azure-container"),
        endpoint: options["azure-endpoint"],
        credentials: azureCredentials(process.env),
      });
    case "claim":
      return new ClaimStore(required(options, "claim-root"));
  }
}

export function gcsCredentials(options: StoreOptions): GcsCredentials {
  const json = readFileOfFlag(options, "gcs-key-file");
  if (json !== null) return { kind: "key", json };
  const provider = options["gcs-identity-provider"];
  if (provider === null) return { kind: "environment" };
  const tokenFile = required(options, "gcs-token-file");
  return { kind: "federation", provider, tokenFile, exchangeUrl: GOOGLE_EXCHANGE };
}

/** Credentials come from the SDK's default chain: environment variables, or the pod's ServiceAccount. */
export function s3Settings(options: StoreOptions): S3Settings {
  const algorithm = options["s3-encryption"];
  const days = options["s3-lock-days"];
  return {
    bucket: required(options, "s3-bucket"),
    region: options["s3-region"],
    endpoint: options["s3-endpoint"],
    forcePathStyle: options["s3-path-style"],
    checksums: options["s3-checksums"],
    ca: readFileOfFlag(options, "s3-ca-file"),
    credentials: null,
    objects: {
      storageClass: options["s3-storage-class"],
      encryption: algorithm === null ? null : { algorithm, kmsKeyId: options["s3-kms-key-id"] },
      objectLock: days === 0 ? null : { mode: options["s3-lock-mode"], days },
    },
  };
}
