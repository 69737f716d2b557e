/** `node:zlib` for simulated processes. Node's streams work on other threads, whose speed no seed decides. */
import { Transform } from "node:stream";
import zlib from "node:zlib";

/** Converts everything at the end of the input. */
function atOnce(convert: (bytes: Buffer) => Buffer): Transform {
  const chunks: Buffer[] = [];
  return new Transform({
    transform: (chunk: Buffer, _encoding, done) => {
      chunks.push(Buffer.from(chunk));
      done();
    },
    flush: (done) => {
      try {
        done(null, convert(Buffer.concat(chunks)));
      } catch (error) {
        done(error as Error);
      }
    },
  });
}

export const ZLIB: object = {
  ...zlib,
  createGzip: (options: zlib.ZlibOptions) => atOnce((bytes) => zlib.gzipSync(bytes, options)),
  createGunzip: (options: zlib.ZlibOptions) => atOnce((bytes) => zlib.gunzipSync(bytes, options)),
};
