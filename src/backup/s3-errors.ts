/** Converts the errors of the S3 SDK to the errors of a backup store, with advice on what the user can do about them. */
import { StoreError, type StoreErrorKind } from "./store.ts";
import { type ErrorKinds, toStoreError } from "./store-errors.ts";

/** The kind of each error, by its name or code. Other errors are classified by their network code or HTTP status. */
const KINDS: ErrorKinds = {
  AccessDenied: "denied",
  AccountProblem: "denied",
  AllAccessDisabled: "denied",
  AuthorizationHeaderMalformed: "invalid",
  ExpiredToken: "credentials",
  IllegalLocationConstraintException: "invalid",
  InvalidAccessKeyId: "credentials",
  InvalidObjectState: "cold",
  InvalidRequest: "invalid",
  InvalidStorageClass: "invalid",
  InvalidToken: "credentials",
  "KMS.DisabledException": "invalid",
  "KMS.NotFoundException": "invalid",
  PermanentRedirect: "invalid",
  // A wrong clock has the HTTP status 403, which would otherwise be taken for a missing permission.
  RequestTimeTooSkewed: "failed",
  SignatureDoesNotMatch: "credentials",
  TokenRefreshRequired: "credentials",
  XAdminUserNotFound: "credentials",
  NoSuchBucket: "notFound",
  NoSuchKey: "notFound",
  NotFound: "notFound",
  QuotaExceeded: "full",
  XMinioStorageFull: "full",
};
/** The form of a region's name. The advice quotes the name from a header, which could have any text. */
const REGION = /^[\w.-]{1,63}$/;
const WRONG_CLOCK = "the clock of this node is wrong: correct it";

export interface S3Place {
  readonly bucket: string;
  readonly endpoint: string | null;
  readonly region: string | null;
}

/** Converts what an S3 request has thrown. `key` names the object of the request, and is null for a request about the bucket. */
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
  // The response to a HEAD request has no body, so a wrong clock looks like a missing permission. The only sign of the real cause
  // is that the SDK has noticed the wrong clock, and corrects for it in the next attempt.
  const { $metadata } = (thrown ?? {}) as {
    readonly $metadata?: { readonly clockSkewCorrected?: true };
  };
  return error.kind === "denied" && $metadata?.clockSkewCorrected === true
    ? new StoreError("failed", `${where}: ${WRONG_CLOCK}`, thrown)
    : error;
}

/** Returns advice for the user, or null if S3's own message is enough. */
function adviceFor(thrown: unknown, kind: StoreErrorKind, { region }: S3Place): string | null {
  if (!(thrown instanceof Error)) return null;
  const bucketRegion = bucketRegionOf(thrown);
  if (kind === "invalid" && bucketRegion !== null && bucketRegion !== region)
    return `the bucket is in the region ${bucketRegion}: set the region of the store to it`;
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
  const region = headers["x-amz-bucket-region"] ?? "";
  return REGION.test(region) ? region : null;
}
