/** Reads a short text over plain HTTP, such as the report of a member or of an archive. */
import { type RequestOptions, get } from "node:http";
import type { Duplex } from "node:stream";

/** The longest time without a byte. */
const IDLE_MS = 2_000;
/** The longest time for the whole request. A server that sends a byte now and then must not hold up a reconcile. */
const TOTAL_MS = 5_000;
const BYTES_MAX = 65_536;

/**
 * Fetches a text, and rejects unless all of it arrives with the status 200. Uses `connection` if it is given, such as a port
 * forward of the kubectl plugin. Otherwise, opens a connection for this request alone.
 */
export async function fetchText(url: URL, connection?: Duplex): Promise<string> {
  const options: RequestOptions = {
    timeout: IDLE_MS,
    ...(connection === undefined ? { agent: false } : { createConnection: () => connection }),
  };
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const request = get(url, options, (response) => {
    response.on("error", reject);
    if (response.statusCode !== 200) {
      reject(new Error(`GET ${url.pathname} failed with status ${response.statusCode ?? 0}`));
      return;
    }
    const parts: Buffer[] = [];
    let size = 0;
    response.on("data", (part: Buffer) => {
      size += part.length;
      if (size > BYTES_MAX) reject(new Error(`the reply to GET ${url.pathname} is too long`));
      else parts.push(part);
    });
    response.on("end", () => resolve(Buffer.concat(parts).toString("utf8")));
  });
  const onLate = (): void => reject(new Error(`${url.host} does not answer`));
  const timer = setTimeout(onLate, TOTAL_MS);
  request.on("timeout", onLate).on("error", reject);
  try {
    return await promise;
  } finally {
    clearTimeout(timer);
    request.destroy();
  }
}
