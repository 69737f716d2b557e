/** The rows of the commands. fixtures.ts explains each `$name`. */
import { ROOT, timeArchiver } from "./fixtures.ts";
import { command, commandLine, fixed, operation, type Row } from "./row.ts";
import { ALL, HUNDREDTH, KEY, TENTH, VERSIONED } from "./scene.ts";

// The baselines of the commands that etcd lacks.
const ASK = { baseline: "ctl endpoint status" };
const READ_ALL = { baseline: `ctl get ${ALL} --prefix` };
const READ_TENTH = { baseline: `ctl get ${TENTH} --prefix` };
const HASH = { baseline: "ctl endpoint hashkv" };
const SAVE = { baseline: "ctl snapshot save $file" };
const READ_FILE = { baseline: "etcdutl snapshot status $snapshot" };

const ACCOUNTS = { given: "accounts" } as const;
const GET_ALL = `ctl get ${ALL} --prefix --command-timeout=2m`;
const LAST_VERSION = new RegExp(VERSIONED.last);

const READS: readonly Row[] = [
  command(`ctl get ${KEY}`, { name: "ctl get, one key", prints: /^[\w-]{100}/m }),
  ...["", "-w json", "-w fields", "-w protobuf", "--hex", "--stream", "--sort-by=MODIFY"].map(
    (flags) =>
      command(`${GET_ALL} ${flags}`.trim(), {
        name: `ctl get --prefix ${flags}`.trim(),
        printsAll: true,
      }),
  ),
  command(`${GET_ALL} --keys-only`, { name: "ctl get --keys-only", prints: /\/data\/99/ }),
  command(`${GET_ALL} --decode`, { name: "ctl get --decode", printsAll: true, ...READ_ALL }),
  command(`ctl watch ${VERSIONED.key} --rev=1`, {
    name: "ctl watch, one key's versions",
    until: LAST_VERSION,
  }),
  command("ctl watch / --prefix --rev=1", {
    name: "ctl watch, all history",
    until: LAST_VERSION,
    printsAll: true,
  }),
  command("ctl put k $value"),
  command("ctl lease list"),
  command("ctl lease list --holders", { baseline: "ctl lease list" }),
  command("ctl endpoint health"),
  command("ctl endpoint status"),
  command("ctl endpoint hashkv"),
  command("ctl snapshot save $file"),
  command("snapshot save $file --endpoints=$endpoint", { etcd: SAVE.baseline }),
  command("ctl usage --wait", { prints: /\/data\//, ...READ_ALL }),
  command("ctl doctor", HASH),
  command(`ctl history ${VERSIONED.key}`, { prints: /\S/, ...ASK }),
  command(`ctl history ${ALL} --prefix`, { prints: /--show-keys/, ...READ_TENTH }),
  command(`ctl export ${ALL} -w json`, { printsAll: true, ...READ_ALL }),
  command(`ctl diff ${TENTH} $exported`, READ_TENTH),
  command("ctl locks", ASK),
  command("ctl follow check", ASK),
];

const FILES: readonly Row[] = [
  command("snapshot status $snapshot", { etcd: READ_FILE.baseline }),
  command("snapshot usage $snapshot", { prints: /\/data\//, ...READ_FILE }),
  command("snapshot restore $snapshot $newMember", {
    etcd: "etcdutl snapshot restore $snapshot $newMember",
  }),
  command("snapshot extract $snapshot", { printsAll: true, ...READ_ALL }),
  command("hashkv $snapshotCopy", { etcd: "etcdutl hashkv $snapshotCopy" }),
  command("hashkv --data-dir=$stopped", { etcd: "etcdutl hashkv $stoppedCopy/member/snap/db" }),
  command("wal verify --data-dir=$stopped", READ_FILE),
  command("revert --data-dir=$stoppedCopy", SAVE),
  command("ctl defrag --data-dir=$stoppedCopy", { etcd: "etcdutl defrag --data-dir=$stoppedCopy" }),
  {
    ...command("archive run, until it can restore", SAVE),
    covers: ["archive run"],
    quorate: operation(["file"], (scene, { file }) => timeArchiver(scene, file)),
  },
  command("archive verify $archive", READ_FILE),
  command("archive fetch $archive --dir=$file", SAVE),
  command(`archive extract $archive --prefix=${ALL}`, { printsAll: true, ...READ_ALL }),
  command("archive prove $archive --endpoints=$url", HASH),
];

const CHANGES: readonly Row[] = [
  command(`ctl del ${TENTH} --prefix`, { given: "rewritten", prints: /^[1-9]/, changesData: true }),
  command("ctl lease timetolive $fullLease --keys", { prints: /\/data\//, changesData: true }),
  command("ctl lease revoke $fullLease", { changesData: true }),
  command("ctl compaction $rewritten --physical --command-timeout=2m", { changesData: true }),
  command("ctl defrag --command-timeout=2m", { changesData: true }),
  command("ctl load $deleted", { changesData: true, ...READ_TENTH }),
  command(`ctl apply ${TENTH} $exported --yes --batches`, {
    given: ["exported", "deleted"],
    changesData: true,
    ...READ_TENTH,
  }),
  command(`ctl undo ${TENTH} --prefix --deletion=$revision --yes`, {
    given: "deleted",
    changesData: true,
    ...READ_TENTH,
  }),
  command("ctl follow switch --endpoints=$standby", { changesData: true, ...HASH }),
  mirror(),
];

/** Ends when the destination has all keys. */
function mirror(): Row {
  const line = `ctl make-mirror --prefix=${HUNDREDTH}`;
  const copy = operation([], async (scene) => {
    const { endpoints } = await scene.start(await scene.prepare());
    const { kv } = scene.connect({ endpoints: [endpoints] });
    const range = { prefix: HUNDREDTH };
    const last = (await scene.client.kv.getAll(range, { keysOnly: true })).rows.at(-1).key;
    const until = async (): Promise<boolean> => (await kv.get(last)) !== null;
    return await commandLine(`${line} ${endpoints}`, { until }).time(scene, {});
  });
  return { name: line, covers: [line], quorate: copy, etcd: copy };
}

const SMALL: readonly Row[] = fixed([
  command(`ctl get ${KEY}`, {
    name: "ctl get, against an empty Node program",
    baseline: "node -e 0",
  }),
  command("version", { etcd: "etcdutl version" }),
  command("ctl version"),
  command("completion bash", { etcd: "etcdutl completion bash" }),
  command("ctl completion bash"),
  command("console --endpoints=$endpoint", { until: /console is at/, ...ASK }),
  command("archive list $archive", { prints: /kv/, ...ASK }),
  command("archive status $archive", ASK),
  command("ctl txn", { stdin: 'mod("k") > "0"\n\nput k a\n\nput k b\n\n' }),
  command("ctl lock door true"),
  command("ctl elect chair candidate", { until: /candidate/ }),
  command("ctl lease grant 5"),
  command("ctl lease keep-alive $lease --once"),
  command("ctl lease history", ASK),
  command("ctl events", ASK),
  command("ctl watchers", ASK),
  command("ctl alarm list"),
  command("ctl alarm disarm"),
  command("ctl member list"),
  command("ctl member add new --learner --peer-urls=$peerUrl"),
  command("ctl member update $learner --peer-urls=$peerUrl"),
  command("ctl member remove $learner"),
  command("ctl member promote $readyLearner --endpoints=$url"),
  command("ctl move-leader $follower"),
  command("ctl downgrade validate $older"),
  command("ctl downgrade enable $older"),
  command("ctl downgrade cancel", { given: "downgrading" }),
  command("ctl follow status --endpoints=$standby", ASK),
  command("ctl follow promote --acknowledge-data-loss --endpoints=$standby", {
    given: "spare",
    ...ASK,
  }),
  command("ctl follow begin", { given: "switched", ...ASK }),
  command("ctl auth status"),
  command("ctl auth enable", { given: "root" }),
  command(`ctl auth disable --user=${ROOT.name}:${ROOT.password}`, { given: "token" }),
  command("ctl user passwd ann --interactive=false", { stdin: "secret\n", ...ACCOUNTS }),
  ...[
    "add bob:secret",
    "get ann",
    "list",
    "delete ann",
    "grant-role ann guest",
    "revoke-role ann staff",
  ].map((words) => command(`ctl user ${words}`, ACCOUNTS)),
  ...[
    "add new",
    "get staff",
    "list",
    "delete staff",
    "grant-permission guest read k",
    "revoke-permission staff k",
  ].map((words) => command(`ctl role ${words}`, ACCOUNTS)),
]);

export const COMMAND_ROWS: readonly Row[] = [...READS, ...SMALL, ...FILES, ...CHANGES];
