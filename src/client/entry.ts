/** The module that applications import. An older Node is rejected here, because it would otherwise fail in some later call. */
export * from "./client.ts";

const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
if ((major - 26 || minor - 15) < 0)
  throw new Error(`quorate-client needs Node 26.15 or newer, but this is ${process.versions.node}`);
