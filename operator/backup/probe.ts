/**
 * Checks whether the bucket of a QuorateBackupStore can be read, by sending one request with the credentials from its Secret.
 * `reconcile-store.ts` reports the result in the store's status.
 *
 * A user of one namespace chooses the endpoint, and one operator serves all namespaces. So a probe reads little, and does not
 * pass on the text of a response, which may come from a server that only the operator can reach.
 */
import { QuorateError } from "../../src/base/errors.ts";
import { decodeLoosely, decodeText } from "../../src/base/text.ts";
import { SECRET } from "../kube/resources.ts";
import type {
  AzureStoreSpec,
  DefaultedS3StoreSpec,
  GCSStoreSpec,
  LocalReference,
} from "../api/gen/types.ts";
import type { Bucket } from "../cluster/model/backup-port.ts";
import type { Secret } from "../cluster/model/kube-types.ts";
import type { KubeApi } from "../kube/api.ts";
import { type AzureSettings, openAzure } from "../../src/backup/azure.ts";
import type { StoreLimits } from "../../src/backup/bucket-store.ts";
import { type GcsSettings, openGcs } from "../../src/backup/gcs.ts";
import { AZURE_KEY, GCS_KEY } from "./jobs/storage.ts";
import { type S3Credentials, type S3Settings, openS3 } from "../../src/backup/s3.ts";
import { type ObjectStore, StoreError } from "../../src/backup/store.ts";

export type ProbeTarget =
  | { readonly kind: "s3"; readonly settings: S3Settings }
  | { readonly kind: "gcs"; readonly settings: GcsSettings }
  | { readonly kind: "azure"; readonly settings: AzureSettings };

/** Sends one request to a store. Rejects with a `StoreError`. */
export type Probe = (target: ProbeTarget, signal: AbortSignal, prefix?: string) => Promise<void>;

/**
 * Allows two attempts. If the bucket rejects the first because the operator's clock is wrong, the second corrects for that. Both
 * attempts end before the caller's timeout, so that the error has the real cause.
 */
const LIMITS: StoreLimits = {
  connectMs: 3_000,
  idleMs: 3_000,
  attempts: 2,
  pauseMs: 100,
  // A probe asks for one object. This leaves room for a server that ignores that, and lists a thousand.
  responseBytesMax: 1024 * 1024,
};

export async function probeStore(
  target: ProbeTarget,
  signal: AbortSignal,
  prefix?: string,
): Promise<void> {
  let store: ObjectStore | undefined;
  try {
    store = await openTarget(target);
    await store.probe(signal, prefix);
  } catch (thrown) {
    // The new errors have no cause, because a log would print it.
    if (thrown instanceof StoreError) throw new StoreError(thrown.kind, thrown.brief);
    if (store === undefined) throw thrown;
    throw signal.aborted
      ? new StoreError("aborted", `${store.uri("")}: the store does not answer in time`)
      : new StoreError("failed", `${store.uri("")}: no valid response was received`);
  } finally {
    store?.close();
  }
}

async function openTarget(target: ProbeTarget): Promise<ObjectStore> {
  switch (target.kind) {
    case "s3":
      return await openS3(target.settings, LIMITS);
    case "gcs":
      return await openGcs(target.settings, LIMITS);
    case "azure":
      return await openAzure(target.settings, LIMITS);
  }
}

/** A Secret or one of its keys does not exist. */
export class MissingSecret extends Error {
  override readonly name = "MissingSecret";

  constructor(secret: string, key: string) {
    super(`there is no Secret ${secret} with the key ${key}: create it`);
  }
}

/**
 * Made-up credentials for an S3 store without a Secret. The store rejects them, but any response shows that the endpoint is
 * right. The operator's own credentials are not used, since they say nothing about those of Jobs.
 */
const DUMMY_CREDENTIALS: S3Credentials = {
  accessKeyId: "quorate-operator",
  secretAccessKey: "quorate-operator",
  sessionToken: null,
};

type ReadKey = (secret: LocalReference, key: string) => Promise<string>;

/**
 * Returns the settings for probing a store. Returns null for a Google or Azure store without a Secret: only Jobs have its
 * credentials, and the provider's address needs no check. Rejects with `MissingSecret`.
 */
export async function readProbeTarget(
  kube: KubeApi,
  namespace: string,
  bucket: Bucket,
): Promise<ProbeTarget | null> {
  const read: ReadKey = async ({ name }, key) => {
    const secret = await kube.get<Secret>(SECRET, { namespace, name });
    const value = secret?.data?.[key];
    if (value === undefined) throw new MissingSecret(name, key);
    const bytes = Buffer.from(value, "base64");
    const where = `the key ${key} of the Secret ${name}`;
    if (key === GCS_KEY) return decodeKeyFile(where, bytes);
    // Jobs get the other credentials as environment variables. A container does not start if a variable has a zero byte, as text
    // in UTF-16 does.
    if (bytes.includes(0))
      throw new StoreError("credentials", `${where} is not UTF-8: save it as UTF-8`);
    return decodeLoosely(bytes).trim();
  };
  switch (bucket.kind) {
    case "s3":
      return { kind: "s3", settings: await s3Settings(bucket.s3, read) };
    case "gcs":
      return await gcsTarget(bucket.gcs, read);
    case "azure":
      return await azureTarget(bucket.azure, read);
  }
}

/** Decodes Google's key file as a Job does. */
function decodeKeyFile(where: string, bytes: Uint8Array): string {
  try {
    return decodeText(where, bytes).trim();
  } catch (thrown) {
    throw thrown instanceof QuorateError ? new StoreError("credentials", thrown.message) : thrown;
  }
}

async function gcsTarget(gcs: GCSStoreSpec, read: ReadKey): Promise<ProbeTarget | null> {
  const { bucket, endpoint = null, credentialsSecretRef: secret } = gcs;
  if (secret === undefined) return null;
  const credentials = { kind: "key", json: await read(secret, GCS_KEY) } as const;
  return { kind: "gcs", settings: { bucket, endpoint, credentials } };
}

async function azureTarget(azure: AzureStoreSpec, read: ReadKey): Promise<ProbeTarget | null> {
  const { account, container, endpoint = null, credentialsSecretRef: secret } = azure;
  if (secret === undefined) return null;
  const credentials = { kind: "key", key: await read(secret, AZURE_KEY) } as const;
  return { kind: "azure", settings: { account, container, endpoint, credentials } };
}

async function s3Settings(s3: DefaultedS3StoreSpec, read: ReadKey): Promise<S3Settings> {
  const { bucket, region, endpoint = null, forcePathStyle, checksums } = s3;
  const { caSecretRef, credentialsSecretRef: secret } = s3;
  const ca = caSecretRef === undefined ? null : await read(caSecretRef, "ca.crt");
  const credentials = secret === undefined ? DUMMY_CREDENTIALS : await s3Credentials(secret, read);
  return {
    bucket,
    region,
    endpoint,
    forcePathStyle,
    checksums,
    ca,
    credentials,
    // The settings for new objects do not matter, because a probe writes nothing.
    objects: null,
  };
}

async function s3Credentials(secret: LocalReference, read: ReadKey): Promise<S3Credentials> {
  return {
    accessKeyId: await read(secret, "AWS_ACCESS_KEY_ID"),
    secretAccessKey: await read(secret, "AWS_SECRET_ACCESS_KEY"),
    sessionToken: await read(secret, "AWS_SESSION_TOKEN").catch((thrown: unknown) => {
      if (thrown instanceof MissingSecret) return null;
      throw thrown;
    }),
  };
}
