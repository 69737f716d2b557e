/** Suggests what to try instead of an unknown command. */
import { misspelled } from "../../../src/base/nearest.ts";
import { asCalled } from "../../runtime/program.ts";

/** The commands that users mean by the words of other tools, and of etcdctl's API version 2. */
const MEANT: readonly (readonly [words: readonly string[], command: string])[] = [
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
const ABSENT: ReadonlyMap<string, string> = new Map([
  ["datascale", "etcd's own etcdctl can run it against Quorate"],
  ["gateway", "etcd's own program can run it in front of Quorate"],
  ["grpc-proxy", "etcd's own program can run it in front of Quorate"],
  ["migrate", "it converts etcd's files, which only etcd's own etcdutl can do"],
]);

/** The end of an error message; null if `word` is not such a command. */
export function absence(word: string): string | null {
  const advice = ABSENT.get(word);
  return advice === undefined ? null : `Quorate does not have it; ${advice}`;
}

/** Each group of commands has its own verb for the same thing. */
const SYNONYMS: readonly (readonly string[])[] = [
  ["list", "ls"],
  ["add", "grant", "create", "new"],
  ["delete", "remove", "revoke", "rm", "del"],
  ["get", "status", "timetolive", "show", "info", "ttl"],
  ["keep-alive", "renew"],
];

/** The whole command that is usually meant by these words; null if there is none. */
export function meantBy(words: string): string | null {
  const command = MEANT.find(([known]) => known.includes(words))?.[1];
  return command === undefined ? null : asCalled(command);
}

/** The name of which `word` is a synonym or a typo; null if none is close. */
export function similar(word: string, names: readonly string[]): string | null {
  const synonym = SYNONYMS.find((all) => all.includes(word))?.find((one) => names.includes(one));
  return synonym ?? misspelled(word, names);
}

/** The end of an error message. `parent`: the command whose --help lists the right words. */
export function hint(guess: string | null, parent: string): string {
  return guess === null ? `see '${parent} --help'` : `did you mean '${guess}'?`;
}
