/**
 * The statuses, headers, and errors in the replies of the gateway, which offers the gRPC API as JSON over HTTP. They are written
 * as by grpc-gateway, the library that etcd uses for this.
 */
import { GRPC_STATUS } from "../../../../src/api/api-errors.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import type { HttpStream } from "../../../../src/grpc/service.ts";
import { quoteJson } from "./json-encode.ts";

export interface Failure {
  /** The gRPC status. */
  readonly code: number;
  readonly text: string;
}

/** The HTTP status for each gRPC status, indexed by its number. */
const HTTP_STATUS = [
  200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401,
];

export const JSON_HEADERS = { "content-type": "application/json" } as const;
export const OK_HEADERS = {
  "content-type": "application/json",
  "grpc-metadata-content-type": "application/grpc",
} as const;

export function httpStatus(code: number): number {
  return HTTP_STATUS[code] ?? 500;
}

export function toFailure(thrown: unknown): Failure {
  const { code, message } = QuorateError.from(thrown);
  return { code: GRPC_STATUS[code], text: message };
}

export function failureJson({ code, text }: Failure, html: "escapeHtml" | "keepHtml"): string {
  const messageField = text === "" ? "" : `,"message":${quoteJson(text, html === "escapeHtml")}`;
  return `{"code":${code}${messageField}}`;
}

/** Sends an error as the whole reply. */
export function respondWith(
  stream: HttpStream,
  failure: Failure,
  headers: Readonly<Record<string, string>>,
): void {
  // The gRPC status 16 is UNAUTHENTICATED. The header can hold only printable ASCII.
  const challenge: Record<string, string> =
    failure.code === 16 ? { "www-authenticate": failure.text.replaceAll(/[^ -~]/g, "?") } : {};
  stream.respond({
    status: httpStatus(failure.code),
    headers: { ...headers, ...JSON_HEADERS, ...challenge },
    body: failureJson(failure, "keepHtml"),
  });
}

/** Converting a message to JSON pauses while more than this many bytes are queued for the client. */
export const QUEUED_BYTES_MAX: number = 256 * 1024;
