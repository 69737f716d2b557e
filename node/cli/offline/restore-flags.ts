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
  "store-format": flag.text(
    null,
    "1 restores a snapshot file for a release that cannot read format 2",
    {
      placeholder: "FORMAT",
    },
  ),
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
  ...SOURCE_FLAGS,
  "bump-revision": flag.integer(
    null,
    "add N to the snapshot's revision; --min-revision also covers earlier restores",
    { min: 0 },
  ),
  "min-revision": flag.text(
    null,
    "raise the revision above that of earlier restores: 'now', the current time, or a revision; must be the same for all members; implies --mark-compacted, and by default --bump-revision=1000000000",
    { placeholder: "WHEN" },
  ),
  incarnation: flag.integer(
    1,
    "recovery epoch of the new cluster; the operator fences members that have an older epoch",
    { min: 0 },
  ),
  "mark-compacted": flag.boolean(
    false,
    "mark older revisions as compacted, so that clients restart their watches; must be used together with --bump-revision or --min-revision",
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
