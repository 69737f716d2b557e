/**
 * Preloaded into a member with `node --import`. Shortens the wait before it adopts store format 2 to the milliseconds in
 * QUORATE_TEST_SETTLE_MS. The product has no such setting.
 */
import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { fileURLToPath } from "node:url";

const CONSTANT = /SETTLE_MS = [\d_]+/;

registerHooks({
  load: (url, context, next) => {
    const loaded = next(url, context);
    if (!url.endsWith("/node/member/store-format.ts")) return loaded;
    const text = readFileSync(fileURLToPath(url), "utf8");
    if (!CONSTANT.test(text)) throw new Error("store-format.ts has no constant SETTLE_MS");
    const source = text.replace(CONSTANT, `SETTLE_MS = ${process.env["QUORATE_TEST_SETTLE_MS"]}`);
    return { ...loaded, source };
  },
});
