import { existsSync } from "node:fs";
import { type Program, programOf } from "../runtime/program.ts";

/** Compose files for Bitnami's image mount a volume here, and leave the data directory to that image's scripts. */
const BITNAMI_VOLUME = "/bitnami/etcd";

/**
 * Returns the data directory to use if no flag names one. The default is `NAME.quorate`. The program can also be started under
 * the name of one of etcd's programs, and then uses the directory that etcd would use. But an existing `NAME.quorate` still wins,
 * because earlier releases created it whatever the program's name was.
 */
export function defaultDataDir(
  name: string,
  program: Program = programOf(),
  exists: (path: string) => boolean = existsSync,
): string {
  const [own, etcds] = [`${name}.quorate`, `${name}.etcd`];
  if (program === "quorate") return own;
  if (exists(own)) return own;
  const isBitnami = program === "etcd" && !exists(etcds) && exists(BITNAMI_VOLUME);
  return isBitnami ? `${BITNAMI_VOLUME}/data` : etcds;
}
