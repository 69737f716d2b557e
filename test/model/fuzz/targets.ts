/**
 * The parsers that we wrote ourselves, with valid input for each. Whatever they get, they return or throw the error that reports
 * bad input, soon and without much memory.
 */
import { Duplex } from "node:stream";
import type { Socket } from "node:net";
import { zstdDecompressSync } from "node:zlib";
import { parseBootFile } from "../../../node/server/boot/boot-file.ts";
import { readYaml } from "../../../node/base/config/config-file.ts";
import { decodeJson } from "../../../node/server/http/gateway/json-decode.ts";
import { checkJson } from "../../../node/server/http/gateway/json-syntax.ts";
import { fromWire, toWire } from "../../../node/replica/peer/codec.ts";
import { packRows, RowUnpacker } from "../../../node/replica/peer/snapshot-format.ts";
import {
  encodePutRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  putRequest,
  rangeRequest,
} from "../../../src/api/gen/kv.ts";
import { METHODS } from "../../../src/api/gen/methods.ts";
import { decodePeerMessages, encodePeerMessages, peerMessages } from "../../../src/api/gen/peer.ts";
import { decodeCommand } from "../../../src/api/gen/command.ts";
import { MESSAGES } from "../../../src/api/gen/registry.ts";
import { DecodeError } from "../../../src/api/reader.ts";
import {
  Opener,
  parseSealingKeys,
  SEALED_HEAD_BYTES,
  Sealer,
  type SealingKey,
} from "../../../src/archive/sealing.ts";
import {
  decodeContent,
  decodeSegment,
  decodeSegmentHead,
  encodeSegment,
  HASH_BYTES,
  SEGMENT_HEAD_BYTES,
  UNKNOWN_HASH,
} from "../../../src/archive/segment.ts";
import { JwtTokens } from "../../../src/auth/jwt.ts";
import { parseToken } from "../../../src/auth/token.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { Connection } from "../../../src/grpc/connection.ts";
import { Engine } from "../../../src/grpc/engine.ts";
import {
  CLIENT_PREFACE,
  ConnectionError,
  FrameType,
  writeFrameHeader,
} from "../../../src/grpc/frame.ts";
import { encodeFields, HpackDecoder } from "../../../src/grpc/hpack.ts";
import { defaultLimits } from "../../../src/grpc/limits.ts";
import type { Router } from "../../../src/grpc/service.ts";
import { toRecordValue } from "../../../src/backend/record.ts";
import { encodeRecord, RecordReader } from "../../../src/mvcc/record.ts";
import type { Key } from "../../../src/base/bytes.ts";
import type { Index, MemberId, Term } from "../../../src/raft/types.ts";
import { encodeCommand } from "../../../src/state-machine/command.ts";
import { recover } from "../../../src/wal/recover.ts";
import { decodeVote, encodeVote } from "../../../src/wal/vote.ts";
import { CertificateAuthority } from "../../../src/x509/authority.ts";
import { readRevocationList } from "../../../src/x509/revocation.ts";
import { issueRevocationList } from "../../../src/x509/revocation-list.ts";
import { LogDisk, MemoryLogDevice } from "../simulation/log-device.ts";
import { readFile, writeFile } from "../../support/fixtures/bbolt.ts";
import { append, METADATA, openOn, run, state } from "../simulation/wal-harness.ts";

export interface Target {
  readonly samples: () => Promise<readonly Buffer[]>;
  readonly parse: (bytes: Buffer) => void | Promise<void>;
  /** The errors that report bad input. */
  readonly errors: readonly (new (...args: never[]) => Error)[];
}

const text = (...lines: string[]): (() => Promise<Buffer[]>) => {
  return () => Promise.resolve(lines.map((line) => Buffer.from(line)));
};

const FIELDS = { key: "key" as Key, create: 2, mod: 300, version: 4, lease: 99n };
const RECORD = encodeRecord(FIELDS, Buffer.from("value"));
const VOTE = { salt: 7, counter: 3, sequence: 4, term: 5, vote: 6n };

export const TARGETS: Readonly<Record<string, Target>> = {
  "write-ahead log": {
    samples: logFiles,
    parse: (bytes) => {
      const disk = new LogDisk();
      disk.files.set("0000000000000001.wal", bytes);
      recover(new MemoryLogDevice({ disk }), METADATA);
    },
    errors: [QuorateError],
  },
  "archived log": {
    samples: () => Promise.resolve([archived()]),
    parse: (bytes) => {
      tolerate(QuorateError, () => decodeSegment(bytes));
      // The checksum hides the rest from changed input, so the content follows uncompressed.
      const head = decodeSegmentHead(bytes);
      decodeContent(head, bytes.subarray(SEGMENT_HEAD_BYTES));
    },
    errors: [QuorateError],
  },
  "encrypted file": {
    samples: () => Promise.resolve([sealed()]),
    parse: (bytes) => {
      const opener = new Opener(bytes, SEALING_KEYS);
      opener.add(bytes.subarray(SEALED_HEAD_BYTES));
      opener.end();
    },
    errors: [QuorateError],
  },
  vote: {
    samples: () =>
      Promise.resolve([Buffer.from(encodeVote(VOTE as Parameters<typeof encodeVote>[0]))]),
    parse: (bytes) => void decodeVote(bytes, 0),
    errors: [],
  },
  "stored record": {
    samples: () => Promise.resolve([RECORD]),
    parse: (bytes) => new RecordReader().read(bytes),
    errors: [QuorateError],
  },
  "snapshot rows": {
    samples: async () => {
      const key = Buffer.from("key");
      return [await packRows([[key, toRecordValue(key, RECORD)]], async () => {})];
    },
    parse: (bytes) => void new RowUnpacker().add(bytes),
    errors: [QuorateError],
  },
  "etcd database": {
    samples: () => {
      const rows = Array.from({ length: 40 }, (_, at) => {
        return [Buffer.from(`key${at + 10}`), Buffer.alloc(at * 9, 1)] as const;
      });
      return Promise.resolve([
        writeFile(
          new Map([
            ["key", rows],
            ["meta", rows.slice(0, 2)],
          ]),
        ),
      ]);
    },
    parse: async (bytes) => {
      await readFile(bytes);
    },
    errors: [QuorateError],
  },
  "requests and replies": {
    samples: () => Promise.resolve([RECORD, ...requests()]),
    parse: (bytes) => {
      for (const { decodeRequest, decodeResponse } of METHODS) {
        tolerate(DecodeError, () => decodeRequest(bytes));
        tolerate(DecodeError, () => decodeResponse(bytes));
      }
    },
    errors: [],
  },
  "log entry": {
    samples: () =>
      Promise.resolve(
        requests()
          .slice(0, 1)
          .map((body) => Buffer.from(encodeCommand(9, 8, 4, body))),
      ),
    parse: (bytes) => void decodeCommand(bytes),
    errors: [DecodeError],
  },
  "messages of members": {
    samples: () => Promise.resolve([peerMessage()]),
    parse: (bytes) => {
      for (const message of decodePeerMessages(bytes).messages)
        fromWire(message, 1n as MemberId, 2n as MemberId);
    },
    errors: [DecodeError],
  },
  "compressed headers": {
    samples: () => Promise.resolve([headerBlock()]),
    parse: (bytes) => new HpackDecoder(4096).decode(bytes, 0, bytes.length),
    errors: [ConnectionError],
  },
  "HTTP/2 connection": {
    samples: () => Promise.resolve([http2Request()]),
    parse: async (bytes) => {
      const socket = new Duplex({ read: () => {}, write: (_chunk, _encoding, done) => done() });
      const engine = new Engine({
        router: ROUTER,
        http: null,
        limits: defaultLimits,
        observer: null,
        onError: rethrow,
      });
      const connection = new Connection(engine, socket as Socket, () => {});
      connection.receive(bytes);
      engine.flush();
      connection.destroy();
      engine.deadlines.close();
      await new Promise((resolve) => setImmediate(resolve));
    },
    errors: [],
  },
  "JSON request": {
    samples: text(
      '{"key":"Zm9v","range_end":"AA==","limit":"10","sort_order":"DESCEND"}',
      '{"compare":[{"key":"YQ==","target":"MOD","mod_revision":"3"}],"success":[{"request_put":{"key":"YQ==","value":"Yg=="}}]}',
    ),
    parse: (bytes) => {
      const json = bytes.toString();
      checkJson(json);
      for (const name of ["RangeRequest", "TxnRequest", "WatchRequest"]) {
        const type = Object.entries(MESSAGES).find(([key]) => key.endsWith(name))?.[1];
        if (type !== undefined) tolerate(QuorateError, () => decodeJson(type, json));
      }
    },
    errors: [QuorateError],
  },
  tokens: {
    samples: () =>
      Promise.resolve([
        Buffer.from("abcdefghijklmnop.12"),
        Buffer.from(JWT.sign({ user: "ann", revision: 3 }, 0)),
      ]),
    parse: (bytes) => {
      parseToken(bytes.toString("latin1"));
      JWT.verify(bytes.toString("latin1"), 0);
    },
    errors: [],
  },
  "configuration file": {
    samples: text(
      "name: m1\ndata-dir: /data\ninitial-cluster: 'm1=http://a:2380'\n# comment\nclient-transport-security:\n  cert-file: a.pem\n",
    ),
    parse: (bytes) => void readYaml("quorate.yaml", bytes.toString()),
    errors: [QuorateError],
  },
  "boot file": {
    samples: text(
      '{"ticket":{"mode":"bootstrap","nonce":"a1","initialCluster":"m1=http://a:2380","incarnation":2},"fence":{"incarnation":3}}',
    ),
    parse: (bytes) => void parseBootFile("boot.json", bytes.toString()),
    errors: [QuorateError],
  },
  "certificate revocation list": {
    samples: () => {
      const authority = CertificateAuthority.create("tests", {
        notBefore: new Date(0),
        notAfter: new Date(1e12),
      });
      const list = issueRevocationList(authority, [1n, 300n], 4n, new Date(0), new Date(1e12));
      return Promise.resolve([Buffer.from(list)]);
    },
    parse: (bytes) => void readRevocationList(bytes),
    errors: [QuorateError],
  },
};

const ROUTER: Router = new Map([
  [
    "/etcdserverpb.KV/Put",
    { kind: "unary", handle: (call, message) => call.reply(message), onCancel: null },
  ],
]);

const JWT = new JwtTokens({
  method: "HS256",
  publicKey: null,
  privateKey: Buffer.from("a secret of the tests"),
  ttlMs: 60_000,
});

function rethrow(error: unknown): void {
  throw error;
}

function tolerate(type: new (...args: never[]) => Error, act: () => unknown): void {
  try {
    act();
  } catch (error) {
    if (!(error instanceof type)) throw error;
  }
}

/** A put, a transaction that contains it, and a range. */
function requests(): Buffer[] {
  const put = putRequest({ key: Buffer.from("key"), value: Buffer.from("value"), lease: 99n });
  const condition = { ...COMPARE, targetUnion: { kind: "version" as const, value: 3 } };
  const success = [{ request: { kind: "requestPut" as const, value: put } }];
  return [
    encodePutRequest(put),
    encodeTxnRequest({ compare: [condition], success, failure: [] }),
    encodeRangeRequest(rangeRequest({ key: Buffer.from("key"), limit: 300, revision: 70_000 })),
  ].map((bytes) => Buffer.from(bytes));
}

const COMPARE = { result: 1, target: 0, key: Buffer.from("key"), rangeEnd: Buffer.alloc(0) };

function peerMessage(): Buffer {
  const [from, to] = [1n as MemberId, 2n as MemberId];
  const heartbeat = { kind: "heartbeat" as const, from, to, term: 5 as Term, context: 300 };
  const messages = [toWire({ ...heartbeat, commit: 70_000 as Index })];
  return Buffer.from(encodePeerMessages(peerMessages({ messages })));
}

function headerBlock(): Buffer {
  return encodeFields([
    [":method", "POST"],
    [":scheme", "http"],
    [":path", "/etcdserverpb.KV/Put"],
    [":authority", "member"],
    ["te", "trailers"],
    ["content-type", "application/grpc"],
    ["grpc-timeout", "5S"],
  ]);
}

function http2Request(): Buffer {
  const [put = Buffer.alloc(0)] = requests();
  const message = Buffer.concat([Buffer.from([0, 0, 0, 0, put.length]), put]);
  return Buffer.concat([
    Buffer.from(CLIENT_PREFACE),
    frame(FrameType.settings, 0, 0, Buffer.alloc(0)),
    frame(FrameType.headers, 0x4, 1, headerBlock()),
    frame(FrameType.data, 0x1, 1, message),
    frame(FrameType.windowUpdate, 0, 0, Buffer.from([0, 0, 4, 0])),
    frame(FrameType.ping, 0, 0, Buffer.alloc(8)),
  ]);
}

function frame(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const head = Buffer.alloc(9);
  writeFrameHeader(head, 0, payload.length, type, flags, stream);
  return Buffer.concat([head, payload]);
}

const SEALING_KEYS = parseSealingKeys("ab".repeat(32));

function sealed(): Buffer {
  const sealer = new Sealer(SEALING_KEYS[0] as SealingKey);
  return Buffer.concat([sealer.head, sealer.add(Buffer.alloc(70_000)), sealer.end()]);
}

/** The head of a segment, followed by its uncompressed content. */
function archived(): Buffer {
  const entries = requests().map((data) => ({ term: 3, data }));
  const marks = [{ index: 5, revision: 4, unixMs: 1e12 }];
  const previous = { index: 2, term: 2, hash: UNKNOWN_HASH };
  const segment = encodeSegment(5n, previous, entries, marks);
  const end = segment.length - HASH_BYTES;
  const content = zstdDecompressSync(segment.subarray(SEGMENT_HEAD_BYTES, end));
  return Buffer.concat([segment.subarray(0, SEGMENT_HEAD_BYTES), content]);
}

async function logFiles(): Promise<readonly Buffer[]> {
  const disk = new LogDisk();
  const { wal } = await openOn(disk);
  await append(wal, run(1, 30, 1), state(1, 1, 10));
  await append(wal, run(30, 60, 2), state(2, 1, 40));
  await wal.close();
  const segments = [...disk.files].filter(([name]) => name.endsWith(".wal"));
  return segments.map(([, bytes]) => Buffer.from(bytes));
}
