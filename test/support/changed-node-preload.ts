/**
 * Imitates a Node that lacks the private, experimental, and optional interfaces that Quorate uses. Node needs them itself, so
 * they are renamed in Quorate's modules instead.
 */
import { registerHooks } from "node:module";

const ROOT = new URL("../../", import.meta.url).href;
const PRODUCT = ["src/", "node/", "dist/"].map((folder) => ROOT + folder);
const NAMES = [
  "_handle",
  "_parent",
  "_rejectUnauthorized",
  "_sharedCreds",
  "execve",
  "ffi.dlopen",
  "getSession",
  "globalThis.gc",
  "latin1Slice",
  "memory.transfer",
  "O_DIRECT",
  "socket._writev",
  "verifyError",
];
const ANY_NAME = new RegExp(`\\b(?:${NAMES.join("|").replaceAll(".", "\\.")})\\b`, "g");

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    if (!PRODUCT.some((folder) => url.startsWith(folder))) return loaded;
    const source = Buffer.from(loaded.source as Uint8Array).toString();
    return { ...loaded, source: source.replaceAll(ANY_NAME, "$&Gone") };
  },
});
