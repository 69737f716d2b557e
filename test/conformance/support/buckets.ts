/** The three real servers of buckets, each with as much of its protocol as a test needs to make it misbehave. */
import { openAzure } from "../../../src/backup/azure.ts";
import type { StoreLimits } from "../../../src/backup/bucket-store.ts";
import { openGcs } from "../../../src/backup/gcs.ts";
import { openS3 } from "../../../src/backup/s3.ts";
import type { ObjectStore } from "../../../src/backup/store.ts";
import { startAzure, startGcs } from "./clouds.ts";
import { type Forward, type Reply, type Request, replyOf } from "./faulty-proxy.ts";
import { S3Server } from "./s3.ts";

export interface BucketServer {
  readonly endpoint: string;
  readonly ca: string | null;
  /** `endpoint`: that of the server, or of a proxy. */
  open(endpoint: string, limits: StoreLimits): Promise<ObjectStore>;
  stop(): Promise<void>;
}

export interface Protocol {
  readonly name: string;
  start(): Promise<BucketServer>;
  /** Whether the request makes an object appear. */
  isCommit(request: Request): boolean;
  /** The parameter with the token of a page. */
  readonly token: string;
  /** The objects in a response with a whole listing. */
  entriesOf(listing: string): readonly string[];
  pageOf(entries: readonly string[], next: string | null): Reply;
  /** What the real service answers for an object under retention, and for one under a hold. */
  readonly retained: readonly Reply[];
  /** Corrects where the server differs from the real service. Called for each test. */
  correct?(): (forward: Forward) => Forward;
}

const XML = { "content-type": "application/xml" };
const JSON_TYPE = { "content-type": "application/json" };

function xmlError(status: number, code: string, message: string): Reply {
  const body = `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
  return replyOf(status, body, { ...XML, "x-ms-error-code": code });
}

function jsonError(reason: string, message: string): Reply {
  const error = { code: 403, message, errors: [{ domain: "global", reason, message }] };
  return replyOf(403, JSON.stringify({ error }), JSON_TYPE);
}

export const S3: Protocol = {
  name: "S3",
  start: async () => {
    const server = await S3Server.start();
    const { settings } = server;
    return {
      endpoint: settings.endpoint ?? "",
      ca: settings.ca,
      open: (endpoint, limits) => openS3({ ...settings, endpoint }, limits),
      stop: () => server.stop(),
    };
  },
  isCommit: ({ method, url }) => method === (url.searchParams.has("uploadId") ? "POST" : "PUT"),
  token: "continuation-token",
  entriesOf: (listing) => listing.match(/<Contents>.*?<\/Contents>/gs) ?? [],
  pageOf: (entries, next) => {
    const token = next === null ? "" : `<NextContinuationToken>${next}</NextContinuationToken>`;
    const more = `<IsTruncated>${next !== null}</IsTruncated>${token}`;
    return replyOf(200, `<ListBucketResult>${more}${entries.join("")}</ListBucketResult>`, XML);
  },
  retained: [
    xmlError(403, "AccessDenied", "Access Denied because object protected by object lock."),
    xmlError(400, "InvalidRequest", "Object is WORM protected and cannot be overwritten"),
  ],
};

export const GCS: Protocol = {
  name: "Google Cloud Storage",
  start: async () => {
    const cloud = await startGcs();
    return {
      endpoint: cloud.settings.endpoint ?? "",
      ca: null,
      open: (endpoint, limits) => openGcs({ ...cloud.settings, endpoint }, limits),
      stop: () => cloud.stop(),
    };
  },
  isCommit: ({ method, headers }) =>
    method === "PUT" && /\/\d+$/.test(headers["content-range"] ?? ""),
  token: "pageToken",
  entriesOf: (listing) =>
    (JSON.parse(listing) as { items: object[] }).items.map((item) => JSON.stringify(item)),
  pageOf: (entries, next) => {
    const items =
      entries.length === 0 ? undefined : entries.map((entry): unknown => JSON.parse(entry));
    const page = { kind: "storage#objects", items, nextPageToken: next ?? undefined };
    return replyOf(200, JSON.stringify(page), JSON_TYPE);
  },
  retained: [
    jsonError("retentionPolicyNotMet", "Object 'o' is subject to bucket's retention policy."),
    jsonError("forbidden", "Object 'o' is under active Temporary hold and cannot be deleted."),
  ],
  // fake-gcs-server takes the question how much of an upload has arrived for its end.
  correct: () => {
    const ranges = new Map<string, string | undefined>();
    return (forward) => async (request) => {
      const range = ranges.get(request.url.search);
      if (request.headers["content-range"] === "bytes */*")
        return replyOf(308, "", range === undefined ? {} : { range });
      const reply = await forward(request);
      if (reply.status === 308) ranges.set(request.url.search, reply.headers.range);
      return reply;
    };
  },
};

export const AZURE: Protocol = {
  name: "Azure Blob Storage",
  start: async () => {
    const cloud = await startAzure();
    return {
      endpoint: cloud.settings.endpoint ?? "",
      ca: null,
      open: (endpoint, limits) => openAzure({ ...cloud.settings, endpoint }, limits),
      stop: () => cloud.stop(),
    };
  },
  isCommit: ({ method, url }) => method === "PUT" && url.searchParams.get("comp") !== "block",
  token: "marker",
  entriesOf: (listing) => listing.match(/<Blob>.*?<\/Blob>/gs) ?? [],
  pageOf: (entries, next) => {
    const content = `<Blobs>${entries.join("")}</Blobs><NextMarker>${next ?? ""}</NextMarker>`;
    return replyOf(200, `<EnumerationResults>${content}</EnumerationResults>`, XML);
  },
  retained: [
    xmlError(409, "BlobImmutableDueToPolicy", "The blob is immutable due to a policy."),
    xmlError(409, "BlobImmutableDueToLegalHold", "The blob is immutable due to legal holds."),
  ],
};
