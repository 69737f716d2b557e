/** The operator tells from a minor version what a release reads, so formats must not change within one. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { PROTOCOL_MAX } from "../../node/replica/peer/handshake.ts";
import { OWN_RELEASE, releaseOf } from "../../src/base/releases.ts";
import { QUORATE_VERSION } from "../../src/base/version.ts";
import { CommandField } from "../../src/state-machine/command.ts";
import { readTree } from "../support/scan.ts";

const FORMATS_OF_0_5 = [
  'author-file.ts: MAGIC = Buffer.from("QAUTHOR1", "latin1")',
  "checkpoint.ts: CHECKPOINT_FORMAT = 1",
  "data-dir.ts: FORMATS = { log: 1, store: 2, snapshot: 1 }",
  'event-file.ts: MAGIC = Buffer.from("QEVENTS1", "latin1")',
  "format.ts: MAGIC = 0x4c415751",
  "format.ts: MAGIC = 0xed0cdaed",
  "format.ts: VERSION = 1",
  "format.ts: VERSION = 2",
  "format.ts: VOTE_MAGIC = 0x544f5651",
  "handshake.ts: PROTOCOL_MAX = 5",
  "handshake.ts: PROTOCOL_MIN = 1",
  "lease-record.ts: VERSION = 1",
  'sealing.ts: SEALED_MAGIC = Buffer.from("QSEA")',
  "sealing.ts: VERSION = 1",
  "segment.ts: MAGIC = 0x514c4f47",
  "segment.ts: VERSION = 1",
  "snapshot-format.ts: SNAPSHOT_FORMAT = 1",
  "state.ts: VERSION = 1",
  "table.ts: MAGIC = 0xdb4775248b80fb57n",
  "usage-file.ts: VERSION = 1",
  "commands: 4,5,6,7,8,9,10,11,16,17,18,19,20,21,22,23,24,32,33,35,36,39,40,41,42,43,46,47,48",
];

/** Never edit the formats of a version that was released. Raise the minor version, and give it a list of its own. */
const RECORDED: Readonly<Record<string, readonly string[]>> = {
  "0.5": FORMATS_OF_0_5,
  "0.6": FORMATS_OF_0_5.map((line) => line.replace("PROTOCOL_MIN = 1", "PROTOCOL_MIN = 5")),
};

const DECLARATION =
  /^(?:export )?const ((?:\w+_)?(?:FORMATS?|MAGIC)|VERSION|PROTOCOL_M(?:IN|AX))(?:: [^=\n]+)? = ((?:\d|\{|Buffer).*?)(?: as const)?;$/gm;

/** The sources are searched, so that a new format is found without being listed. */
const DECLARED = readTree(["src", "node"], /(?<!\.d)\.ts$/).flatMap(({ path, text }) =>
  [...text.matchAll(DECLARATION)].map(
    ([, name, value]) => `${path.split("/").at(-1)}: ${name} = ${value}`,
  ),
);

it("formats, peer protocols, and kinds of log entries are those of this minor version", () => {
  const found = [...DECLARED.toSorted(), `commands: ${Object.values(CommandField).join()}`];
  assert.deepEqual(found, RECORDED[OWN_RELEASE.series]);
});

it("the table of releases says what this release reads and writes", () => {
  const store = Number(/FORMATS = .*store: (\d+)/.exec(DECLARED.join("\n"))?.[1]);
  assert.deepEqual(OWN_RELEASE.reads, { store, protocol: PROTOCOL_MAX });
  assert.equal(OWN_RELEASE.writes.store, store);
  assert.equal(releaseOf(QUORATE_VERSION), OWN_RELEASE);
});
