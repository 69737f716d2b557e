/**
 * Preloaded into a member with `node --import`. On SIGUSR2 the member collects its garbage, and writes the answer to the question
 * in this module's URL to `<data-dir>.heap`.
 */
import { renameSync, writeFileSync } from "node:fs";
import { Session } from "node:inspector/promises";
import { isMainThread } from "node:worker_threads";
import { collectGarbage } from "../../src/process/collect-garbage.ts";
import { DATA_DIR } from "./preloaded-member.ts";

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

/** Counts the live objects of each class. It goes by the names of the classes, because a bundle does not export them. */
async function takeCensus(): Promise<string> {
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
  return String(result.value);
}

function measureBytes(): string {
  collectGarbage();
  const { heapUsed, external } = process.memoryUsage();
  return String(heapUsed + external);
}

async function answer(file: string): Promise<void> {
  const text = import.meta.url.endsWith("?census") ? await takeCensus() : measureBytes();
  writeFileSync(`${file}.new`, text);
  renameSync(`${file}.new`, file);
}

if (isMainThread && DATA_DIR !== undefined)
  process.on("SIGUSR2", () => void answer(`${DATA_DIR}.heap`));
