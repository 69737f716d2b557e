/** The file beside etcd's database that describes its last snapshot. Up to 3.6, etcd reads its members from the v2 tree in it. */
import { crc32c } from "../../src/base/checksum.ts";
import type { Member } from "../../src/state-machine/members.ts";
import { encodeFields } from "./fields.ts";
import { encodeConfState, type EtcdPosition } from "./wal.ts";

/** Field numbers of `snappb.Snapshot`, `raftpb.Snapshot` and `raftpb.SnapshotMetadata`. */
const FILE = { crc: 1, data: 2 } as const;
const SNAPSHOT = { data: 1, metadata: 2 } as const;
const METADATA = { confState: 1, index: 2, term: 3 } as const;

interface Tree {
  readonly [name: string]: Tree | string;
}

/** The name and the content, for a cluster of one. */
export function buildSnapFile(
  { index, term }: EtcdPosition,
  { id, name, peerUrls, clientUrls }: Member,
): readonly [name: string, bytes: Buffer] {
  const member = {
    raftAttributes: JSON.stringify({ peerURLs: peerUrls }),
    attributes: JSON.stringify({ name, clientURLs: clientUrls }),
  };
  const root = nodeOf("/", { 0: { members: { [id.toString(16)]: member } }, 1: {} });
  const data = encodeFields({
    [SNAPSHOT.data]: Buffer.from(JSON.stringify({ Root: root, CurrentVersion: 2 })),
    [SNAPSHOT.metadata]: encodeFields({
      [METADATA.confState]: encodeConfState(id),
      [METADATA.index]: index,
      [METADATA.term]: term,
    }),
  });
  const position = [term, index].map((number) => number.toString(16).padStart(16, "0"));
  return [
    `${position.join("-")}.snap`,
    encodeFields({ [FILE.crc]: crc32c(data), [FILE.data]: data }),
  ];
}

function nodeOf(path: string, content: Tree | string): object {
  if (typeof content === "string") return { Path: path, Value: content };
  const children = Object.entries(content).map(
    ([name, child]) => [name, nodeOf(`${path === "/" ? "" : path}/${name}`, child)] as const,
  );
  return { Path: path, Children: Object.fromEntries(children) };
}
