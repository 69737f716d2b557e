/** The rows of `npm run bench -- heavy`, and their floors. */
import type { Outcome } from "./heavy-trial.ts";

/** What the heavy tenant does, by the name of its load in `kubeload/heavy.go`. */
const PLAIN_LOADS: Readonly<Record<string, string>> = {
  list: "32 callers list 40 MB",
  "txn-list": "32 callers list 40 MB in a transaction with a put",
  oldest: "100 callers ask for the oldest of 100,000 keys",
  compare: "32 callers put if none of 100,000 keys has changed",
  pages: "1,000 callers list 200 KB",
  "spread-lists": "200 callers list 4 MB, each on its own connection",
  streams: "200 callers list 4 MB with `RangeStream`, each on its own connection",
  gets: "5,000 callers get 100 bytes",
  import: "256 callers import values of 500 KB",
  puts: "5,000 callers put 100 bytes",
  "txn-puts": "256 callers put 128 values of 100 bytes in each transaction",
  "one-member": "5,000 callers put and 32 list 4 MB, all at one member",
  "slow-readers": "24 callers list 16 MB at 1 MB/s each, all at one member",
  "slow-uploads": "60 callers put 1 MB as JSON at 100 kB/s each, all at one member",
  watchers: "10,000 watchers follow a key of 1 KB that changes 100 times a second",
  resume: "2,000 watchers resume from up to 20,000 changes back",
  "one-lease": "64 callers rewrite the 10,000 keys of one lease",
  connections: "200 callers make a new connection for each get",
  logins: "100 callers log in, with a deadline of 2 s",
  expiry: "20,000 leases expire at once",
  delete: "one delete of 500,000 keys",
  "watched-delete": "one delete of 150,000 keys that are watched with `prev_kv`",
};

const BEHIND_SERVICE = "service-";
/** The loads whose callers write to all members. */
const WRITING: readonly string[] = ["txn-list", "compare", "import", "puts", "one-lease"];

/** All rows. Those behind a Service have eight connections that each know one member, and each caller stays on one. */
export const LOADS: Readonly<Record<string, string>> = {
  ...PLAIN_LOADS,
  ...Object.fromEntries(
    WRITING.map((load) => [`${BEHIND_SERVICE}${load}`, `Service: ${PLAIN_LOADS[load]}`]),
  ),
};

/** The flags with which `kubeload` runs a row. */
export function flagsOfLoad(load: string): string[] {
  return load.startsWith(BEHIND_SERVICE)
    ? [`--tenant=${load.slice(BEHIND_SERVICE.length)}`, "--behind-service"]
    : [`--tenant=${load}`];
}

/** All later writes wait for these single entries, so they have floors of their own. */
export const DELETES: ReadonlySet<string> = new Set(["delete", "watched-delete"]);

/** A client that is slow but steady must get no error. */
const SLOW: ReadonlySet<string> = new Set(["slow-readers", "slow-uploads"]);

/**
 * In these rows, etcd's rate is only a goal, and the ratio to the release is the floor. They fill two cores, and three new
 * members spend much of so short a trial on compiling their code, and on running it before that. The other reasons:
 * - Each value of an import takes new memory for its entry and its record, which costs page faults and full collections.
 * - A list spends a quarter of its time in the kernel, in TLS, and in copies, and the client takes a third of the CPU time.
 * - A new connection costs Node more than it costs Go, in OpenSSL's handshake and in setting up the socket.
 */
const RATE_IS_GOAL: ReadonlySet<string> = new Set([
  "puts",
  "service-puts",
  "txn-puts",
  "one-member",
  "import",
  "service-import",
  "connections",
  "pages",
  "spread-lists",
  "streams",
  "service-txn-list",
]);

/** `a` is judged, beside etcd as `b`, and beside a release. A side is absent if it was not measured. */
export type Outcomes = Partial<Record<"a" | "b" | "release", Outcome>>;

export function missedFloors(load: string, { a, b, release }: Outcomes): string[] {
  if (a === undefined) return [];
  const ratio = (figure: keyof Outcome, other: Outcome | undefined): number =>
    a[figure] / (other?.[figure] ?? Number.NaN);
  const always = [
    atMost("leases lost", a.leasesLost, 0),
    atMost("elections", a.elections, 0),
    atMost("members that ended", a.membersEnded, 0),
    atMost("calls passed to a peer", a.forwarded, 0),
    atLeast("rate as a ratio to the release", ratio("perSecond", release), 0.7),
  ];
  const own = DELETES.has(load)
    ? [
        // For the watched delete, this time is only a goal. Most of it goes into building and sending the events.
        load === "delete" ? atMost("time as a ratio to etcd", ratio("seconds", b), 0.8) : [],
        atMost("extra memory as a ratio to etcd", ratio("extraMiB", b), 0.8),
      ]
    : [
        atMost("bad requests, %", a.badPercent, 5),
        atMost("new instance, s", a.newcomerSeconds, 2),
        RATE_IS_GOAL.has(load)
          ? []
          : atLeast("rate as a ratio to etcd", ratio("perSecond", b), 0.8),
        SLOW.has(load) ? atMost("failed calls of the heavy tenant", a.failed, 0) : [],
      ];
  return [...always, ...own, a.perSecond > 0 ? [] : ["the heavy tenant completed nothing"]].flat();
}

function atMost(what: string, figure: number, max: number): string[] {
  return figure > max ? [`${what}: ${+figure.toFixed(2)}, at most ${max}`] : [];
}

function atLeast(what: string, figure: number, min: number): string[] {
  return figure < min ? [`${what}: ${+figure.toFixed(2)}, at least ${min}`] : [];
}
