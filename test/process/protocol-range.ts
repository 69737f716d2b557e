/**
 * Preloaded into a member with `node --import`. Replaces the constants of the peer protocol versions by those in
 * QUORATE_TEST_PROTOCOLS (`MIN MAX`), to simulate another build. The product has no such setting.
 */
import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { fileURLToPath } from "node:url";

const RANGE = process.env["QUORATE_TEST_PROTOCOLS"]?.split(" ");

registerHooks({
  load: (url, context, next) => {
    const loaded = next(url, context);
    if (RANGE === undefined || !url.endsWith("/node/replica/peer/handshake.ts")) return loaded;
    const put = (text: string, name: string, value = ""): string => {
      const found = new RegExp(`${name} = \\d+`).exec(text)?.[0];
      if (found === undefined) throw new Error(`handshake.ts has no constant ${name}`);
      return text.replace(found, `${name} = ${value}`);
    };
    const least = put(readFileSync(fileURLToPath(url), "utf8"), "PROTOCOL_MIN", RANGE[0]);
    return { ...loaded, source: put(least, "PROTOCOL_MAX", RANGE[1]) };
  },
});
