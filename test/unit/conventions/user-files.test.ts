/** Files that users bring are read by src/base/user-file.ts, which knows their encodings and pipes. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { readTree, withoutComments } from "../../support/scan.ts";

/** Folders and files that read only what Quorate, its build, etcd or the system wrote. */
const OWN_FILES: readonly string[] = [
  "node/server/boot/boot-disk.ts",
  "node/cli/ctl/process-tree.ts",
  "node/server/restore/archived-log.ts",
  "node/server/restore/store-source.ts",
  "src/etcd-files/snap-file.ts",
  "node/server/metrics/",
  "node/console/assets.ts",
  "node/replica/disk-identity/",
  "node/tooling/",
  "node/server/discovery/srv.ts",
  "node/recorder/",
  "node/replica/integrity/",
  "node/base/runtime/",
  "node/replica/storage/",
  "node/base/tls/self-signed.ts",
  "src/backup/claim.ts",
  "src/backup/transfer/quorate.ts",
  "src/backup/transfer/recorded-witnesses.ts",
  "operator/transfer/restore.ts",
  "operator/plugin/report.ts",
  "operator/process.ts",
  "src/backend/",
  "src/process/exact-words.ts",
  "src/process/read-cached.ts",
];

it("only the reader of users' files reads a file that Quorate did not write", () => {
  const readers = readTree(["src", "node", "operator"], /\.ts$/)
    .filter(({ text }) =>
      /import \{[^}]*\b(readFile|readFileSync|createReadStream)\b|\bfs\.readFile|"node:readline/.test(
        withoutComments(text),
      ),
    )
    .map(({ path }) => path);
  assert.deepEqual(
    readers.filter((path) => !OWN_FILES.some((own) => path.startsWith(own))),
    ["src/base/user-file.ts"],
  );
});
