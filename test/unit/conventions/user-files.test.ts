/** Files that users bring are read by src/base/user-file.ts, which knows their encodings and pipes. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { readTree, withoutComments } from "../../support/scan.ts";

/** Folders and files that read only what Quorate, its build, etcd or the system wrote. */
const OWN_FILES: readonly string[] = [
  "node/boot/boot-disk.ts",
  "node/cli/ctl/process-tree.ts",
  "node/cli/offline/archived-log.ts",
  "node/cli/offline/store-source.ts",
  "node/etcd-database/snap-file.ts",
  "node/metrics/",
  "node/console/assets.ts",
  "node/admission/",
  "node/build/",
  "node/dev/",
  "node/discovery/srv.ts",
  "node/recorder/",
  "node/integrity/",
  "node/runtime/",
  "node/storage/",
  "node/tls/self-signed.ts",
  "src/backup/claim.ts",
  "src/backup/transfer/quorate.ts",
  "src/backup/transfer/recorded-witnesses.ts",
  "src/backup/transfer/restore.ts",
  "operator/deploy/",
  "operator/plugin/report.ts",
  "operator/process.ts",
  "src/api/generate/",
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
