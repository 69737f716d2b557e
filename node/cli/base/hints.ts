/** Suggests what to try instead of an unknown command. */
import { suggestName } from "../../../src/base/nearest.ts";
import { asCalled } from "../../base/runtime/program.ts";

/** Maps command words of other tools, and of etcdctl's API version 2, to the Quorate command that the user probably means. */
const MEANT_COMMANDS: readonly (readonly [words: readonly string[], command: string])[] = [
  [["set", "mk", "update", "write"], "quorate ctl put"],
  [["read", "cat"], "quorate ctl get"],
  [["ls", "list", "keys"], 'quorate ctl get --prefix "" --keys-only'],
  [["rm", "delete", "remove"], "quorate ctl del"],
  [["status", "info"], "quorate ctl endpoint status"],
  [["health", "cluster-health", "ping"], "quorate ctl endpoint health"],
  [["members"], "quorate ctl member list"],
  [["backup", "save", "snapshot save"], "quorate snapshot save"],
  [["restore"], "quorate snapshot restore"],
  [["snapshot extract"], "quorate snapshot extract"],
  [["hashkv"], "quorate ctl endpoint hashkv"],
  [["start", "run", "serve", "server"], "quorate"],
];

/** Commands of etcd's programs that Quorate does not have, with what to do instead. */
const ABSENT_COMMANDS: ReadonlyMap<string, string> = new Map([
  ["datascale", "etcd's own etcdctl can run it against Quorate"],
  ["gateway", "etcd's own program can run it in front of Quorate"],
  ["grpc-proxy", "etcd's own program can run it in front of Quorate"],
  ["migrate", "it converts etcd's files, which only etcd's own etcdutl can do"],
]);

/** If `word` is a command of etcd that Quorate lacks, returns advice for the end of an error message. Otherwise returns null. */
export function missingCommandAdvice(word: string): string | null {
  const advice = ABSENT_COMMANDS.get(word);
  return advice === undefined ? null : `Quorate does not have it; ${advice}`;
}

/** Lists of verbs that mean the same. Groups of commands use different ones, as in `user delete` and `member remove`. */
const SYNONYMS: readonly (readonly string[])[] = [
  ["list", "ls"],
  ["add", "grant", "create", "new"],
  ["delete", "remove", "revoke", "rm", "del"],
  ["get", "status", "timetolive", "show", "info", "ttl"],
  ["keep-alive", "renew"],
];

/**
 * Returns the whole command that these words usually mean, or null if there is none. If the program was started under one of
 * etcd's names, such as `etcdctl`, the command uses etcd's program too.
 */
export function meantBy(words: string): string | null {
  const command = MEANT_COMMANDS.find(([known]) => known.includes(words))?.[1];
  return command === undefined ? null : asCalled(command);
}

/** Returns the one of `names` that `word` is a synonym or a misspelling of, or null if none is close. */
export function similarName(word: string, names: readonly string[]): string | null {
  const sameVerbs = SYNONYMS.find((verbs) => verbs.includes(word));
  const synonym = sameVerbs?.find((verb) => names.includes(verb));
  return synonym ?? suggestName(word, names);
}

/**
 * Returns the end of an error message, which suggests `guess`. Without a guess, it points to the --help of the command `parent`.
 */
export function hint(guess: string | null, parent: string): string {
  return guess === null ? `see '${parent} --help'` : `did you mean '${guess}'?`;
}
