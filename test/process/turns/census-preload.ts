/**
 * Preloaded into a member with `node --import`. On SIGUSR2 the member collects its garbage, and writes the number of live objects
 * of each class to `<data-dir>.census`. It goes by the names of the classes, because a bundle does not export them.
 */
import { renameSync, writeFileSync } from "node:fs";
import { Session } from "node:inspector/promises";
import { isMainThread } from "node:worker_threads";

const flag = "--data-dir=";
const dataDir = process.argv.find((word) => word.startsWith(flag))?.slice(flag.length);

/** Runs on the array of all objects. It reads descriptors, so that no getter runs. */
const COUNT = `function () {
  const counts = new Map();
  for (const object of this) {
    if (Object.hasOwn(object, "constructor")) continue;
    const type = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(object) ?? {}, "constructor")?.value;
    let name = String(type?.name).replace(/^_|\\d+$/g, "");
    if (name.endsWith("Socket") && object.destroyed === true) name = "closed socket";
    counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  return JSON.stringify([...counts]);
}`;

async function takeCensus(file: string): Promise<void> {
  const session = new Session();
  session.connect();
  const root = await session.post("Runtime.evaluate", { expression: "Object.prototype" });
  // The query collects the garbage first.
  const { objects } = await session.post("Runtime.queryObjects", {
    prototypeObjectId: root.result.objectId ?? "",
  });
  const { result } = await session.post("Runtime.callFunctionOn", {
    objectId: objects.objectId,
    functionDeclaration: COUNT,
  });
  session.disconnect();
  writeFileSync(`${file}.new`, String(result.value));
  renameSync(`${file}.new`, file);
}

if (isMainThread && dataDir !== undefined)
  process.on("SIGUSR2", () => void takeCensus(`${dataDir}.census`));
