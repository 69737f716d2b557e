/** The errors of S3, and what the user can do about them. */
import { StoreError, type StoreErrorKind } from "./store.ts";
import { type ErrorKinds, toStoreError } from "./store-errors.ts";

const KINDS: ErrorKinds = {
  AccessDenied: "denied",
  AccountProblem: "denied",
  AllAccessDisabled: "denied",
  AuthorizationHeaderMalformed: "invalid",
  CredentialsProviderError: "credentials",
  ExpiredToken: "credentials",
  IllegalLocationConstraintException: "invalid",
  InvalidAccessKeyId: "credentials",
  InvalidRequest: "invalid",
  InvalidStorageClass: "invalid",
  InvalidToken: "credentials",
  "KMS.DisabledException": "invalid",
  "KMS.NotFoundException": "invalid",
  PermanentRedirect: "invalid",
  // Its HTTP status would suggest a missing permission.
  RequestTimeTooSkewed: "failed",
  SignatureDoesNotMatch: "credentials",
  TokenProviderError: "credentials",
  TokenRefreshRequired: "credentials",
  XAdminUserNotFound: "credentials",
  NoSuchBucket: "notFound",
  NoSuchKey: "notFound",
  NotFound: "notFound",
  QuotaExceeded: "full",
  XMinioStorageFull: "full",
};
const WRONG_CLOCK = "the clock of this node is wrong: correct it";

export interface S3Place {
  readonly bucket: string;
  readonly endpoint: string | null;
  readonly region: string | null;
}

export function fromS3Error(
  thrown: unknown,
  place: S3Place,
  key: string | null = null,
  signal?: AbortSignal,
): StoreError {
  const object = key === null ? `s3://${place.bucket}` : `s3://${place.bucket}/${key}`;
  const where = place.endpoint === null ? object : `${object} at ${place.endpoint}`;
  const error = toStoreError(thrown, where, KINDS, signal, (kind) =>
    adviceFor(thrown, kind, place),
  );
  // The SDK notices a wrong clock, and corrects for it in the next attempt. That correction is the only sign of the cause after a
  // HEAD request, whose response does not name it.
  const { $metadata } = (thrown ?? {}) as {
    readonly $metadata?: { readonly clockSkewCorrected?: true };
  };
  return error.kind === "denied" && $metadata?.clockSkewCorrected === true
    ? new StoreError("failed", `${where}: ${WRONG_CLOCK}`, thrown)
    : error;
}

/** Returns advice for the user, or null if the store's own message is enough. */
function adviceFor(thrown: unknown, kind: StoreErrorKind, { region }: S3Place): string | null {
  if (!(thrown instanceof Error)) return null;
  const actual = bucketRegionOf(thrown);
  if (kind === "invalid" && actual !== null && actual !== region)
    return `the bucket is in the region ${actual}: set the region of the store to it`;
  if (thrown.name === "PermanentRedirect")
    return "the bucket is in another region: correct the region of the store";
  if (thrown.name === "RequestTimeTooSkewed") return WRONG_CLOCK;
  // Amazon denies requests for objects that do not exist, too, unless the credentials may list them.
  return kind === "denied"
    ? "the credentials need s3:ListBucket for the bucket, and s3:GetObject, s3:PutObject and s3:DeleteObject for its objects"
    : null;
}

function bucketRegionOf(thrown: Error): string | null {
  const response: unknown = "$response" in thrown ? thrown.$response : null;
  if (typeof response !== "object" || response === null || !("headers" in response)) return null;
  const headers = response.headers as Readonly<Record<string, string | undefined>>;
  return headers["x-amz-bucket-region"] ?? null;
}
