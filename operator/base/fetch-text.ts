/** Reads a short text over plain HTTP, such as the report of a member or of an archive. */
import { type RequestOptions, get } from "node:http";
import type { Duplex } from "node:stream";

const TIMEOUT_MS = 2_000;
const BYTES_MAX = 65_536;

/**
 * Fetches a text, and rejects unless all of it arrives with the status 200. Uses `connection` if it is given, such as a port
 * forward of the kubectl plugin. Otherwise, opens a connection for this request alone.
 */
export function fetchText(url: URL, connection?: Duplex): Promise<string> {
  const options: RequestOptions = {
    timeout: TIMEOUT_MS,
    ...(connection === undefined ? { agent: false } : { createConnection: () => connection }),
  };
  return new Promise((resolve, reject) => {
    const request = get(url, options, (response) => {
      const parts: Buffer[] = [];
      let size = 0;
      response.on("data", (part: Buffer) => {
        size += part.length;
        if (size > BYTES_MAX)
          request.destroy(new Error(`the reply to GET ${url.pathname} is too long`));
        else parts.push(part);
      });
      response.on("end", () => {
        if (response.statusCode === 200) resolve(Buffer.concat(parts).toString("utf8"));
        else
          reject(new Error(`GET ${url.pathname} failed with status ${response.statusCode ?? 0}`));
      });
      response.on("error", reject);
    });
    request.on("timeout", () => request.destroy(new Error(`${url.host} does not answer`)));
    request.on("error", reject);
  });
}
