/**
 * Declares the flags of the command `snapshot restore`. They are in a separate file, so that etcdctl's other commands need not
 * load the code that restores.
 */
import * as flag from "../../../src/process/flag.ts";

/** These flags mean the same as for a member, and are parsed by the same code. */
export const MEMBER_FLAGS = {
  name: flag.text(null, "name of this member"),
  "data-dir": flag.text(null, "directory to create; it must be absent or empty", {
    placeholder: "DIR",
  }),
  "wal-dir": flag.text(null, "directory of the write-ahead log (default: below --data-dir)", {
    placeholder: "DIR",
  }),
  "initial-cluster": flag.text(null, "all members of the new cluster", {
    placeholder: "NAME=URL,…",
  }),
  "initial-cluster-token": flag.text(null, "distinguishes clusters that use the same URLs"),
  "initial-advertise-peer-urls": flag.text(null, "peer URLs of this member", {
    placeholder: "URLS",
  }),
  "store-format": flag.text(null, "accepted without effect", { placeholder: "FORMAT" }),
};

/** These flags say which data to read, and how to check it. The command that extracts keys from a snapshot has them too. */
export const SOURCE_FLAGS = {
  log: flag.text(
    null,
    "also restore the writes after the snapshot, from the archived log (*.qlog) in this folder",
    { placeholder: "DIR" },
  ),
  "to-time": flag.text(
    null,
    "with --log, restore the data as of this time, such as 2026-12-19T10:14:59Z",
    { placeholder: "TIME" },
  ),
  "to-revision": flag.integer(null, "with --log, restore the data as of this revision", { min: 0 }),
  "skip-hash-check": flag.boolean(
    false,
    "accept a file without a checksum, such as the database in etcd's data directory",
  ),
};

export const RESTORE_FLAGS = {
  ...MEMBER_FLAGS,
  "config-file": flag.text(
    null,
    "the member's configuration file; other flags override its values",
    {
      placeholder: "FILE",
    },
  ),
  ...SOURCE_FLAGS,
  "bump-revision": flag.integer(
    null,
    "raise the revision to at least the snapshot's revision plus N",
    { min: 0 },
  ),
  "min-revision": flag.text(
    null,
    "raise the revision above all that clients have seen: 'now', the current time, or a revision; several members need the same value (default for one member: now, except in etcdutl and etcdctl)",
    { placeholder: "WHEN" },
  ),
  "keep-revision": flag.boolean(
    false,
    "keep the snapshot's revision and history, to compare hashes; clients that have seen a later revision then miss changes",
  ),
  incarnation: flag.integer(
    1,
    "recovery epoch of the new cluster; the operator fences members that have an older epoch",
    { min: 0 },
  ),
  "mark-compacted": flag.boolean(
    false,
    "mark older revisions as compacted, as every raise of the revision does; etcdutl and etcdctl require it with --bump-revision",
  ),
  follow: flag.text(
    null,
    "make the new cluster follow the running cluster that FILE was taken from; KIND is etcd or quorate",
    {
      placeholder: "KIND",
    },
  ),
  "initial-memory-map-size": flag.integer(null, "accepted without effect", { min: 0 }),
};
