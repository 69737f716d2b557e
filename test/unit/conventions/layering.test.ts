/** Declares which folders may import which, and checks every import. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { describe, it } from "node:test";
import { type SourceFile, importsOf, readTree, resolveImport } from "../../support/scan.ts";

/** The key-value store's interface, without LevelDB behind it. */
const BACKEND_INTERFACE = [
  "src/backend/backend.ts",
  "src/backend/buckets.ts",
  "src/backend/buffer.ts",
  "src/backend/record.ts",
  "src/backend/scan.ts",
  "src/backend/values/summary.ts",
];

/** Watchers read the store. Nothing in the store imports them. */
const WATCH = "src/mvcc/watch/";

/** Stores, transfers and the archiver are clients of a cluster. They know neither a member's code nor Kubernetes. */
const BACKUP_LIBRARIES = [
  "src/base/",
  "src/process/",
  "src/api/",
  "src/archive/",
  "src/client/",
  "node:*",
];

/** Their commands are parts of the programs, but follow the same rule, because they run in the operator's Jobs. */
const BACKUP_COMMANDS = [...BACKUP_LIBRARIES, "src/backup/"];

/** Only the files that issue certificates load the library that writes DER. */
const ENCODER = [
  "src/base/",
  "node:crypto",
  "node:net",
  "@peculiar/asn1-schema",
  "@peculiar/asn1-x509",
];

/** What a folder or file may import besides itself. Folders end with `/`; everything else is an exact name. */
const LIBRARIES: Readonly<Record<string, readonly string[]>> = {
  "src/base/": [],
  "src/base/checksum.ts": ["node:zlib", "@node-rs/crc32"],
  "src/base/secrets.ts": ["node:crypto"],
  "src/base/text.ts": ["@exodus/bytes/encoding-lite.js"],
  "src/base/user-file.ts": ["node:fs", "node:fs/promises"],
  "src/process/": ["src/base/", "node:*", "pino", "prom-client"],
  "src/raft/": ["src/base/"],
  "src/wal/": ["src/base/", "src/raft/types.ts"],
  "src/backend/": ["src/base/"],
  "src/backend/level.ts": [
    "src/base/",
    "classic-level",
    "node:fs",
    "node:fs/promises",
    "node:path",
  ],
  "src/backend/level/": ["src/base/", "node:fs/promises", "node:path"],
  "src/backend/level/snapshot.ts": ["classic-level"],
  "src/backend/migrations/": ["src/base/", "node:fs/promises", "node:path"],
  "src/backend/value-backend.ts": ["src/base/", "node:fs/promises"],
  "src/backend/values/": [
    "src/base/",
    "src/process/read-cached.ts",
    "src/process/sync-directory.ts",
    "node:*",
  ],
  "src/etcd-files/": [
    "src/base/",
    "src/api/",
    "src/backend/",
    "src/mvcc/",
    "src/lease/",
    "src/state-machine/",
    "src/process/sha256.ts",
    "node:*",
  ],
  "src/etcd-files/bbolt/": ["src/base/"],
  "src/mvcc/": ["src/base/", ...BACKEND_INTERFACE],
  [WATCH]: ["src/base/", ...BACKEND_INTERFACE],
  "src/lease/": ["src/base/", ...BACKEND_INTERFACE],
  "src/auth/": ["src/base/", "node:crypto", ...BACKEND_INTERFACE],
  "src/api/": ["src/base/"],
  "src/state-machine/": [
    "src/base/",
    "src/api/",
    "src/mvcc/",
    "src/lease/",
    "src/auth/",
    ...BACKEND_INTERFACE,
  ],
  "src/grpc/": [
    "src/base/",
    "src/x509/chain.ts",
    "node:net",
    "node:tls",
    "node:http",
    "node:stream",
    "node:zlib",
    "node:crypto",
  ],
  "src/grpc/plain-socket.ts": ["node:fs", "node:net"],
  "src/x509/": ["src/base/", "node:crypto", "node:net", "node:tls"],
  "src/x509/authority.ts": ENCODER,
  "src/x509/certificate.ts": ENCODER,
  "src/x509/revocation-list.ts": ENCODER,
  "src/x509/signature.ts": ENCODER,
  "src/archive/": ["src/base/", "src/api/", "node:crypto", "node:zlib"],
  "src/backup/": BACKUP_LIBRARIES,
  "src/backup/s3.ts": [...BACKUP_LIBRARIES, "@aws-sdk/client-s3"],
  "src/backup/azure.ts": [...BACKUP_LIBRARIES, "@azure/msal-node", "@azure/storage-blob"],
  "src/backup/gcs.ts": [...BACKUP_LIBRARIES, "@google-cloud/storage", "google-auth-library"],
  "src/backup/transfer/streams.ts": [...BACKUP_LIBRARIES, "src/etcd-files/snapshot-digest.ts"],
  "node/cli/archive/": BACKUP_COMMANDS,
  "node/cli/archive/serve.ts": [...BACKUP_COMMANDS, "prom-client"],
  "operator/transfer/": BACKUP_COMMANDS,
  "src/reports/": [...BACKUP_LIBRARIES],
  "src/reports/kubernetes/": [...BACKUP_LIBRARIES, "cborg", "yaml"],
  "src/reports/value-diff.ts": ["diff"],
  "src/client/examples/": ["quorate-client", "node:timers/promises"],
  "src/client/": [
    "src/base/",
    "src/api/",
    "src/x509/chain.ts",
    "src/x509/hosts.ts",
    "src/x509/shown.ts",
    "@grpc/grpc-js",
    "node:crypto",
    "node:dns",
    "node:dns/promises",
    "node:net",
    "node:tls",
    "node:fs",
  ],
};

interface Program {
  /** Each folder may import those before it. Files beside the folders may import all. */
  readonly order: readonly string[];
  /** Folders and modules outside the program that every file may import. */
  readonly common: readonly string[];
  /** Packages and libraries that only some folders or files may import. */
  readonly only: Readonly<Record<string, readonly string[]>>;
}

const MEMBER: Program = {
  order: [
    "base/runtime/",
    "base/config/",
    "base/stats/",
    "base/tls/",
    "replica/storage/",
    "replica/peer/",
    "replica/consensus/",
    "replica/disk-identity/",
    "replica/integrity/",
    "replica/upkeep/",
    "server/auth/",
    "server/discovery/",
    "server/follow/",
    "recorder/",
    "server/rpc/",
    "server/http/",
    "server/boot/",
    "server/restore/",
    "server/metrics/",
    "server/member/",
    "server/",
    "console/",
    "cli/base/",
    "cli/offline/",
    "cli/ctl/",
    "cli/archive/",
    "cli/",
  ],
  common: ["src/", "node:*"],
  only: {
    "src/backup/": ["cli/"],
    "operator/": [],
    "@grpc/grpc-js": ["base/stats/span-queue.ts", "replica/peer/", "replica/integrity/"],
    "@opentelemetry/": ["base/stats/call-spans.ts", "base/stats/span-queue.ts"],
    bcryptjs: ["server/auth/"],
    "pprof-format": ["base/runtime/pprof.ts"],
    esbuild: ["console/bundle-page.ts"],
    "modern-tar": [],
    protobufjs: [],
    "prom-client": [
      "server/metrics/",
      "server/http/",
      "server/member/attach-metrics.ts",
      "server/listeners.ts",
    ],
    ws: ["server/http/gateway/"],
    yaml: ["base/config/", "cli/ctl/config/read-yaml.ts"],
    "d3-hierarchy": ["console/page/"],
    preact: ["console/page/"],
    "preact/": ["console/page/"],
    uplot: ["console/page/"],
    "uplot/": ["console/page/"],
  },
};

const OPERATOR: Program = {
  order: [
    "base/",
    "kube/",
    "api/",
    "runtime/",
    "members/",
    "cluster/model/",
    "alerts/",
    "cluster/objects/",
    "cluster/plan/",
    "cluster/observe/",
    "cluster/act/",
    "cluster/status/",
    "cluster/",
    "backup/",
    "users/",
    "plugin/",
    "transfer/",
  ],
  common: ["src/base/", "src/process/", "src/api/", "node:*"],
  only: {
    "src/client/": ["members/", "backup/", "plugin/"],
    "node/cli/archive/commands.ts": [],
    "src/reports/report.ts": ["members/"],
    "src/x509/": ["cluster/", "users/"],
    "src/archive/": ["backup/"],
    "src/backup/": ["backup/", "plugin/"],
    "src/backup/layout.ts": ["cluster/plan/"],
    "src/backup/succession.ts": ["cluster/model/"],
    "src/backup/newest-state.ts": ["cluster/model/", "cluster/plan/"],
    "src/backup/transfer/result.ts": ["cluster/model/", "cluster/plan/", "cluster/observe/"],
    "src/backup/transfer/space.ts": ["cluster/plan/", "cluster/observe/", "cluster/status/"],
    "@kubernetes/client-node": ["kube/", "cluster/objects/", "backup/"],
    undici: ["kube/"],
    "modern-tar": ["plugin/report.ts"],
    croner: ["backup/cron.ts"],
    "prom-client": [],
    yaml: ["api/", "plugin/"],
  },
};

const PROGRAMS: readonly (readonly [root: string, program: Program])[] = [
  ["node/", MEMBER],
  ["operator/", OPERATOR],
];

/** Each suite may import those before it. The tests of `mutants` and `unit` also test the tools of the other suites. */
const SUITES = [
  "support/",
  "model/",
  "released/",
  "process/",
  "bench/",
  "conformance/",
  "kubernetes/",
  "packaging/",
  "model/mutants/",
  "unit/",
];

/** One sentence for each import that violates the order. */
export function violations(files: readonly SourceFile[]): string[] {
  const found: string[] = [];
  for (const { path, text } of files) {
    const row = rowOf(path);
    const program = row === null ? PROGRAMS.find(([root]) => path.startsWith(root)) : undefined;
    if (program === undefined && row === null) found.push(`${path} is in no folder of the table`);
    for (const specifier of importsOf(text)) {
      const target = resolveImport(path, specifier);
      const isAllowed =
        program === undefined
          ? row === null || mayImportLibrary(row, path, target)
          : mayImport(program, path, target);
      if (!isAllowed) found.push(`${path} may not import ${target}`);
    }
  }
  return found;
}

/** The most specific row: that of the file, or else of its deepest folder. */
function rowOf(path: string): string | null {
  const rows = Object.keys(LIBRARIES).filter((row) => path === row || path.startsWith(row));
  return longest(rows);
}

function longest(names: readonly string[]): string | null {
  return names.toSorted((a, b) => b.length - a.length)[0] ?? null;
}

function mayImportLibrary(row: string, path: string, target: string): boolean {
  const library = path.startsWith("src/") ? path.split("/").slice(0, 2).join("/") : dirname(path);
  if (target.startsWith(`${library}/`)) return row === WATCH || !target.startsWith(WATCH);
  return (LIBRARIES[row] ?? []).some((entry) => matches(entry, target));
}

function mayImport(
  [root, { order, common, only }]: (typeof PROGRAMS)[number],
  path: string,
  target: string,
): boolean {
  const place = (file: string): number => {
    const folder = longest(order.filter((each) => file.startsWith(root + each)));
    return folder === null ? order.length : order.indexOf(folder);
  };
  if (target.startsWith(root)) return place(target) <= place(path);
  const rows = Object.entries(only).filter(([name]) => matches(name, target));
  if (rows.length === 0) return common.some((entry) => matches(entry, target));
  const isComposing = place(path) === order.length;
  return (
    isComposing || rows.some(([, users]) => users.some((user) => path.startsWith(root + user)))
  );
}

function matches(entry: string, target: string): boolean {
  if (entry.endsWith("/")) return target.startsWith(entry);
  if (entry === "node:*") return target.startsWith("node:");
  return target === entry;
}

function importersOf(folder: string): string[] {
  return readTree(["node"], /\.ts$/)
    .filter(({ path, text }) =>
      importsOf(text).some((specifier) => resolveImport(path, specifier).startsWith(folder)),
    )
    .map(({ path }) => path)
    .toSorted();
}

describe("layering", () => {
  it("every import in src, node and operator is allowed by the table", () => {
    const files = readTree(["src", "node", "operator"], /\.[cm]?[jt]sx?$/);
    assert.ok(files.length > 10, "the sources were found");
    assert.deepEqual(violations(files), []);
  });

  it("only the member's wiring, the metrics, and the handlers of reports know the recorder", () => {
    const READERS =
      /^node\/(recorder|server\/(boot|member|metrics|restore|rpc\/handlers\/reports)|cli)\//;
    assert.deepEqual(
      importersOf("node/recorder/").filter((path) => !READERS.test(path)),
      [],
    );
  });

  it("only the code that connects the parts knows the member and its layers", () => {
    assert.deepEqual(
      importersOf("node/server/member/").filter((path) => !path.startsWith("node/server/member/")),
      [
        "node/server/listeners.ts",
        "node/server/serve.ts",
        "node/server/serving.ts",
        "node/tooling/generate/reference/metrics.ts",
      ],
    );
  });

  it("no suite of tests imports a later one", () => {
    const place = (path: string): number =>
      SUITES.indexOf(longest(SUITES.filter((suite) => path.startsWith(`test/${suite}`))) ?? "");
    const found = readTree(["test"], /\.ts$/).flatMap(({ path, text }) =>
      importsOf(text)
        .map((specifier) => resolveImport(path, specifier))
        .filter((target) => place(target) > place(path))
        .map((target) => `${path} may not import ${target}`),
    );
    assert.deepEqual(found, []);
  });

  it("nothing outside test imports test", () => {
    const files = readTree(["src", "node", "operator"], /\.tsx?$/);
    const guilty = files.filter(({ path, text }) =>
      importsOf(text).some((specifier) => resolveImport(path, specifier).startsWith("test/")),
    );
    assert.deepEqual(
      guilty.map(({ path }) => path),
      [],
    );
  });
});

describe("violations", () => {
  const bad = (path: string, text: string): string[] => violations([{ path, text }]);

  it("an import against the table is found in every syntax", () => {
    const claim = ["src/raft/log.ts may not import src/wal/wal.ts"];
    assert.deepEqual(bad("src/raft/log.ts", 'import { a } from "../wal/wal.ts";'), claim);
    assert.deepEqual(bad("src/raft/log.ts", 'import type { a } from "../wal/wal.ts";'), claim);
    assert.deepEqual(bad("src/raft/log.ts", 'export { a } from "../wal/wal.ts";'), claim);
    assert.deepEqual(bad("src/raft/log.ts", 'const a = await import("../wal/wal.ts");'), claim);
    assert.deepEqual(
      bad("src/raft/log.ts", 'import {\n  a,\n  b,\n} from "../wal/wal.ts";'),
      claim,
    );
  });

  it("a package or Node module outside its folder is found", () => {
    assert.equal(bad("src/raft/log.ts", 'import { readFile } from "node:fs";').length, 1);
    assert.equal(
      bad("test/support/memory-backend.ts", 'import { ClassicLevel } from "classic-level";').length,
      1,
    );
    assert.equal(
      bad("src/backend/level.ts", 'import { ClassicLevel } from "classic-level";').length,
      0,
    );
    assert.equal(bad("node/main.ts", 'import leftpad from "leftpad";').length, 1);
  });

  it("one file of a folder may be allowed without its siblings", () => {
    assert.equal(bad("src/wal/wal.ts", 'import type { Term } from "../raft/types.ts";').length, 0);
    assert.equal(bad("src/wal/wal.ts", 'import { Raft } from "../raft/raft.ts";').length, 1);
  });

  it("an import from a later folder of a program is found, types included", () => {
    const claim = ["node/base/config/flags.ts may not import node/server/rpc/kv.ts"];
    assert.deepEqual(
      bad("node/base/config/flags.ts", 'import type { Kv } from "../../server/rpc/kv.ts";'),
      claim,
    );
    assert.deepEqual(
      bad("node/server/rpc/kv.ts", 'import { flags } from "../../base/config/flags.ts";'),
      [],
    );
    assert.equal(bad("src/mvcc/store.ts", 'import { W } from "./watch/watcher.ts";').length, 1);
    assert.equal(bad("operator/cluster/model/a.ts", 'import { b } from "../plan/b.ts";').length, 1);
    assert.equal(
      bad("operator/cluster/plan/a.ts", 'import { S } from "@aws-sdk/client-s3";').length,
      1,
    );
  });

  it("the commands that Jobs run import nothing else of their programs", () => {
    assert.equal(bad("node/cli/archive/a.ts", 'import { b } from "../base/b.ts";').length, 1);
    assert.equal(bad("operator/transfer/a.ts", 'import { b } from "../kube/b.ts";').length, 1);
    assert.equal(bad("operator/main.ts", 'import { b } from "../node/cli/b.ts";').length, 1);
  });

  it("comments and files of the same folder are no violation; an unknown folder is", () => {
    assert.equal(bad("src/raft/log.ts", '// import { a } from "../wal/wal.ts";').length, 0);
    assert.equal(bad("src/raft/log.ts", 'import { a } from "./types.ts";').length, 0);
    assert.equal(bad("src/misc/a.ts", 'import { a } from "../base/a.ts";').length, 1);
  });
});
