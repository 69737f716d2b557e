/**
 * A small S3 server with those documented rules of Amazon's that the servers of other tests do not have: checksums for Object
 * Lock and for the parts of an upload, regions, the clock, and the answer for objects that the credentials may not list.
 */
import { type IncomingMessage, type Server, type ServerResponse, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { once } from "node:events";
import type { S3Settings } from "../../../../src/backup/s3.ts";

export interface AmazonRules {
  /** Whether the bucket has Object Lock with a default retention. */
  readonly isLocked?: boolean;
  readonly region?: string;
  /** Whether the credentials have s3:ListBucket. */
  readonly mayList?: boolean;
  /** The condition s3:prefix of that permission. */
  readonly folder?: string;
  /** How far the server's clock is ahead. */
  readonly aheadMs?: number;
}

interface Answer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

const SKEW_MS_MAX = 900_000;
const CHECKSUM = "x-amz-checksum-crc32";

export class Amazon {
  /** Method, path and headers of each upload. */
  readonly uploads: { readonly what: string; readonly headers: IncomingMessage["headers"] }[] = [];
  readonly #rules: AmazonRules;
  readonly #server: Server;
  /** Kind of checksum that the upload in progress has announced. */
  #announced = "null";

  static async start(rules: AmazonRules): Promise<Amazon> {
    const amazon = new Amazon(rules);
    amazon.#server.listen(0, "127.0.0.1");
    await once(amazon.#server, "listening");
    return amazon;
  }

  private constructor(rules: AmazonRules) {
    this.#rules = rules;
    this.#server = createServer((request, response) => void this.#serve(request, response));
  }

  settings(changes: Partial<S3Settings> = {}): S3Settings {
    const { port } = this.#server.address() as AddressInfo;
    return {
      bucket: "backups",
      region: null,
      endpoint: `http://127.0.0.1:${port}`,
      forcePathStyle: true,
      checksums: "WhenRequired",
      ca: null,
      credentials: { accessKeyId: "id", secretAccessKey: "secret", sessionToken: null },
      objects: null,
      ...changes,
    };
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const body = Buffer.concat(chunks).toString("latin1");
    const { status, headers = {}, body: text = "" } = this.#answer(request, body);
    const date = new Date(Date.now() + (this.#rules.aheadMs ?? 0)).toUTCString();
    response.writeHead(status, { date, ...headers });
    response.end(request.method === "HEAD" ? undefined : text);
  }

  #answer(request: IncomingMessage, body: string): Answer {
    const { region = "us-east-1", mayList = true, aheadMs = 0 } = this.#rules;
    const { headers, method = "" } = request;
    const url = new URL(request.url ?? "", "http://s3");
    const signedAt = String(headers["x-amz-date"]).replace(
      /^(....)(..)(..T..)(..)(..Z)$/,
      "$1-$2-$3:$4:$5",
    );
    if (Math.abs(Date.now() + aheadMs - Date.parse(signedAt)) > SKEW_MS_MAX)
      return problem(403, "RequestTimeTooSkewed", "The difference is too large.");
    if (!String(headers.authorization).includes(`/${region}/s3/`))
      return {
        ...problem(301, "PermanentRedirect", "Use the specified endpoint."),
        headers: { "x-amz-bucket-region": region },
      };
    const { folder } = this.#rules;
    if (folder !== undefined && url.searchParams.has("list-type"))
      return url.searchParams.get("prefix")?.startsWith(folder) === true
        ? {
            status: 200,
            body: "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>",
          }
        : problem(403, "AccessDenied", "");
    if (method === "GET" || method === "HEAD")
      return mayList ? problem(404, "NoSuchKey", "") : problem(403, "AccessDenied", "");
    this.uploads.push({ what: `${method} ${url.searchParams.get("partNumber") ?? ""}`, headers });
    return this.#upload(url.searchParams, method, headers, body);
  }

  #upload(
    query: URLSearchParams,
    method: string,
    headers: IncomingMessage["headers"],
    body: string,
  ): Answer {
    if (method === "POST" && query.has("uploads")) {
      this.#announced = String(headers["x-amz-checksum-algorithm"] ?? null).toLowerCase();
      return { status: 200, body: "<R><UploadId>one</UploadId></R>" };
    }
    const checksum = headers[CHECKSUM];
    if (method === "PUT") {
      if (this.#rules.isLocked === true && !("content-md5" in headers) && checksum === undefined)
        return problem(400, "InvalidRequest", "Content-MD5 OR x-amz-checksum- is required");
      const kind = checksum === undefined ? "null" : "crc32";
      if (query.has("partNumber") && kind !== this.#announced)
        return problem(
          400,
          "InvalidRequest",
          `Checksum Type mismatch: expected ${this.#announced}`,
        );
      const echo = checksum === undefined ? {} : { [CHECKSUM]: String(checksum) };
      return { status: 200, headers: { etag: '"e"', ...echo } };
    }
    const parts = body.split("<Part>").slice(1);
    const isComplete =
      this.#announced === "null" || parts.every((part) => part.includes("<ChecksumCRC32>"));
    return isComplete
      ? { status: 200, body: "<R><ETag>e</ETag></R>" }
      : problem(400, "InvalidRequest", "The upload was created using a crc32 checksum.");
  }
}

function problem(status: number, code: string, message: string): Answer {
  return {
    status,
    body: `<Error><Code>${code}</Code><Message>${message}</Message></Error>`,
  };
}
