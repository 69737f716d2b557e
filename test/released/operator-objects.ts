/** Collects the journals and their ConfigMaps, custom resources, and volume claims that the operator writes in its model. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { parseAllDocuments } from "yaml";
import type { Journal } from "../../operator/cluster/model/journal.ts";
import { Watches } from "../model/operator/fake-api/watches.ts";
import { runSchedule } from "../model/operator/schedule.ts";
import { recordAccess } from "./access.ts";
import {
  checkBackup,
  compareForArchive,
  dismissHistories,
  findNothing,
  giveUpBackup,
  holdBackup,
  restoreNewest,
} from "./backup-scenes.ts";
import {
  outvoteMember,
  recoverOverDoubt,
  refuseSeed,
  releaseSplit,
  restoreDataBeforeSeed,
  restoreOverDoubt,
} from "./data-scenes.ts";
import {
  abandonRemoval,
  abandonReplacement,
  crowdMembers,
  moveVolumes,
  pinDigestAndRaiseRevision,
  replaceWithSurge,
  restoreDeletedUsers,
  restoreThroughRelay,
  sampleRevisions,
  upgradeWithLimits,
} from "./operator-scenes.ts";
import { invalidFields, type Resource } from "./validation.ts";

const RUNS = 66;
export const SCENES: readonly (() => Promise<unknown>)[] = [
  abandonReplacement,
  replaceWithSurge,
  upgradeWithLimits,
  restoreThroughRelay,
  moveVolumes,
  restoreDeletedUsers,
  pinDigestAndRaiseRevision,
  crowdMembers,
  findNothing,
  restoreNewest,
  dismissHistories,
  checkBackup,
  abandonRemoval,
  holdBackup,
  releaseSplit,
  outvoteMember,
  restoreOverDoubt,
  recoverOverDoubt,
  restoreDataBeforeSeed,
  refuseSeed,
  sampleRevisions,
  compareForArchive,
  giveUpBackup,
];
/** Other keys are indexes, or names that a user has chosen. */
const FIELD_NAME = /^([a-zA-Z]+|quorate\.io\/[a-z-]+)$/;
/** Each value of these fields counts as a field of its own. */
const PATHS_WITH_CASES =
  /\.(bootstrapped\.reason|archive\.path|authentication|doubts\.reason|isConfirmed|isFromSeed|setAside\.cause|confirmed|membersDiffer|unsafe\.\w+)$/;
const SAMPLES = new URL("../../manifests/samples/", import.meta.url);

/** Keeps the objects that have a field which no earlier one had. */
class Novelties {
  readonly kept: Record<string, unknown> = {};
  readonly #seen = new Set<string>();

  offer(name: string, object: unknown): void {
    const known = this.#seen.size;
    this.#seen.add(name);
    this.#visit(object, name.split("-")[0] ?? "");
    if (this.#seen.size > known) this.kept[`${name}-${Object.keys(this.kept).length}`] = object;
  }

  #visit(value: unknown, path: string): void {
    if (PATHS_WITH_CASES.test(path)) this.#seen.add(`${path}=${JSON.stringify(value)}`);
    else if (typeof value !== "object" || value === null) this.#seen.add(path);
    else
      for (const [key, part] of Object.entries(value))
        this.#visit(part, FIELD_NAME.test(key) ? `${path}.${key}` : path);
  }
}

export async function recordOperatorObjects(target: string): Promise<void> {
  const [journals, resources, claims] = [new Novelties(), new Novelties(), new Novelties()];
  const configMaps = new Novelties();
  const offer = (object: unknown): void => {
    const {
      apiVersion = "",
      kind = "",
      data,
    } = object as { apiVersion?: string; kind?: string; data?: { journal?: string } };
    // The model accepts what a real API server would not have stored.
    if (apiVersion.startsWith("quorate.io/") && invalidFields(object as Resource).length === 0)
      resources.offer(kind, object);
    if (kind === "PersistentVolumeClaim") claims.offer(kind, object);
    if (data?.journal === undefined) return;
    const journal = JSON.parse(data.journal) as Journal;
    const { type = "none", step = "none" } = journal.operation ?? {};
    journals.offer(`${type}-${step}`, journal);
    if (Object.keys(journal.comparison?.witnesses ?? {}).length > 0) configMaps.offer(kind, object);
  };
  for (const file of readdirSync(SAMPLES))
    for (const document of parseAllDocuments(readFileSync(new URL(file, SAMPLES), "utf8")))
      offer(document.toJS());
  const publish = Reflect.get(Watches.prototype, "publish");
  Watches.prototype.publish = function (this: Watches, change): void {
    offer(change.last);
    publish.call(this, change);
  };
  for (const scene of SCENES) await scene();
  await recordAccess(target);
  for (let seed = 0; seed < RUNS; seed++) await runSchedule(seed, { strokes: 8 });
  const files = { journals, resources, claims, "config-maps": configMaps };
  for (const [name, { kept }] of Object.entries(files))
    writeFileSync(join(target, `${name}.json.gz`), gzipSync(JSON.stringify(kept), { level: 9 }));
}
