/**
 * Reads and writes the `.snap` file that describes etcd's last snapshot. The file contains the v2 store, a tree of keys in JSON.
 * Up to 3.5, etcd takes its members from that tree. Quorate reads the file from the data directory of a stopped etcd
 * (stopped-etcd.ts), and writes one when it gives a directory back to etcd (node/server/boot/revert.ts).
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { crc32c } from "../base/checksum.ts";
import { codeOf } from "../base/errors.ts";
import type { Member } from "../state-machine/members.ts";
import { encodeFields, Fields } from "./fields.ts";
import { encodeConfState, type EtcdPosition, type WalSnapshot } from "./wal.ts";

/** Field numbers of `snappb.Snapshot`, `raftpb.Snapshot` and `raftpb.SnapshotMetadata`. */
const FILE = { crc: 1, data: 2 } as const;
const SNAPSHOT = { data: 1, metadata: 2 } as const;
const METADATA = { confState: 1, index: 2, term: 3 } as const;

/** A short way to write a directory of the v2 store: each name has a subdirectory or a value. */
interface Tree {
  readonly [name: string]: Tree | string;
}

/** A key or a directory of the v2 store, as it appears in etcd's JSON. */
interface V2Node {
  readonly Path: string;
  readonly Value: string;
  readonly Children?: Readonly<Record<string, V2Node>> | null;
}

/** The v2 tree after the entry `index`, with its values by their paths. */
export interface V2Store {
  readonly index: number;
  readonly values: ReadonlyMap<string, string>;
}

/** Returns the name and the content of the `.snap` file for a cluster of one member. */
export function buildSnapFile(
  { index, term }: EtcdPosition,
  { id, name, peerUrls, clientUrls }: Member,
): readonly [name: string, bytes: Buffer] {
  const member = {
    raftAttributes: JSON.stringify({ peerURLs: peerUrls }),
    attributes: JSON.stringify({ name, clientURLs: clientUrls }),
  };
  // etcd keeps its members below /0, and users' keys below /1.
  const root = toV2Node("/", { 0: { members: { [id.toString(16)]: member } }, 1: {} });
  const data = encodeFields({
    [SNAPSHOT.data]: Buffer.from(JSON.stringify({ Root: root, CurrentVersion: 2 })),
    [SNAPSHOT.metadata]: encodeFields({
      [METADATA.confState]: encodeConfState(id),
      [METADATA.index]: index,
      [METADATA.term]: term,
    }),
  });
  return [
    snapFileName({ term, index }),
    encodeFields({ [FILE.crc]: crc32c(data), [FILE.data]: data }),
  ];
}

/** Returns the v2 tree of the WAL's last snapshot whose file is intact, as etcd does. Returns null if no file is intact. */
export function readV2Store(directory: string, snapshots: readonly WalSnapshot[]): V2Store | null {
  for (const snapshot of snapshots.toReversed()) {
    try {
      const file = new Fields(readFileSync(join(directory, snapFileName(snapshot))));
      const data = file.bytes(FILE.data);
      if (file.number(FILE.crc) !== crc32c(data)) continue;
      const { Root } = JSON.parse(new Fields(data).text(SNAPSHOT.data)) as { Root: V2Node };
      return { index: snapshot.index, values: new Map(valuesOf(Root)) };
    } catch (error) {
      // A file that cannot be parsed causes an error without a code.
      const code = codeOf(error);
      const isMissingOrDamaged = code === "ENOENT" || code === null;
      if (!isMissingOrDamaged) throw error;
    }
  }
  return null;
}

function valuesOf({ Path, Value, Children }: V2Node): (readonly [string, string])[] {
  const isDirectory = Children !== null && Children !== undefined;
  return isDirectory ? Object.values(Children).flatMap(valuesOf) : [[Path, Value]];
}

function snapFileName({ term, index }: Pick<WalSnapshot, "term" | "index">): string {
  return `${[term, index].map((number) => number.toString(16).padStart(16, "0")).join("-")}.snap`;
}

function toV2Node(path: string, content: Tree | string): object {
  if (typeof content === "string") return { Path: path, Value: content };
  const children = Object.entries(content).map(
    ([name, child]) => [name, toV2Node(`${path === "/" ? "" : path}/${name}`, child)] as const,
  );
  return { Path: path, Children: Object.fromEntries(children) };
}
