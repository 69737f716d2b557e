/** The peer port of a member that is alone in its member list. Usually no certificate protects it. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Client, credentials } from "@grpc/grpc-js";
import { makeHandshake, REMOVED_REFUSAL } from "../../node/replica/peer/handshake.ts";
import { DataDir, type Identity } from "../../node/replica/storage/data-dir.ts";
import { OTHER_HISTORY } from "../../src/api/boot.ts";
import { encodeRangeRequest, rangeRequest } from "../../src/api/gen/kv.ts";
import { KV, Peer } from "../../src/api/gen/methods.ts";
import * as peer from "../../src/api/gen/peer.ts";
import type { MemberId } from "../../src/raft/types.ts";
import type { Member } from "../support/cluster.ts";
import {
  changeMembers,
  copyAtOnce,
  idOf,
  putMany,
  withClient,
  withMembers,
} from "../support/members.ts";
import { until } from "../support/tools.ts";
import { ADDS_AT_ONCE } from "../support/upgrade-cluster.ts";
import { awaitSeen, awaitSidelined, grow, replaceDisk } from "./wrong-disks.ts";

const ALONE = /alone in its cluster/;
const identityOf = ({ dataDir }: Member): Identity => new DataDir(dataDir, null).readIdentity();

/** Sends one message to the peer port. Resolves with the first answer, or with the error, as text. */
async function answerOf({ peerUrl }: Member, path: string, request: Uint8Array): Promise<string> {
  const message = Buffer.from(request);
  const client = new Client(new URL(peerUrl).host, credentials.createInsecure());
  const same = (bytes: Buffer): Buffer => bytes;
  const stream = client.makeBidiStreamRequest(path, same, same).on("error", () => {});
  const isUnary = Object.values(Peer).some((each) => each.path === path && each.kind === "unary");
  if (isUnary) stream.end(message);
  else stream.write(message);
  try {
    for await (const answer of stream) return String(answer);
    return "";
  } catch (error) {
    return String(error);
  } finally {
    client.close();
  }
}

/** The first message of each method that has a handshake, by path. */
function greetings(member: Member, from: bigint): Map<string, Uint8Array> {
  const identity = identityOf(member);
  const handshake = makeHandshake({ ...identity, memberId: from as MemberId }, identity.memberId);
  const read = Buffer.from(encodeRangeRequest(rangeRequest({ key: Buffer.from("k") })));
  const forward = { head: peer.forwardHead({ path: KV.range.path, handshake }), messages: [read] };
  return new Map([
    [Peer.stream.path, Buffer.from(peer.encodePeerMessages(peer.peerMessages({ handshake })))],
    [Peer.rebuild.path, Buffer.from(peer.encodeRebuildRequest(peer.rebuildRequest({ handshake })))],
    [Peer.forward.path, Buffer.from(peer.encodeForwardRequest(peer.forwardRequest(forward)))],
  ]);
}

async function assertClosed(member: Member): Promise<void> {
  const requests = greetings(member, 1n);
  for (const { path } of Object.values(Peer)) {
    if (path === Peer.describe.path || path === Peer.moveLeader.path) continue;
    assert.match(await answerOf(member, path, requests.get(path) ?? Buffer.alloc(0)), ALONE, path);
  }
}

it("a peer that is rejected again and again gets each answer, but does not fill the log", async () => {
  await withMembers(1, [], async (cluster) => {
    const lone = cluster.member(0);
    const greeting = greetings(lone, 1n).get(Peer.stream.path) ?? Buffer.alloc(0);
    for (let attempt = 0; attempt < 100; attempt++)
      assert.match(await answerOf(lone, Peer.stream.path, greeting), ALONE);
    const lines = lone.timesLogged("rejected the connection of a peer");
    assert.ok(lines > 0 && lines <= 60, `${lines} lines`);
  });
});

it("a lone member serves no peer, before it has had one and afterward, but tells a removed one so", async () => {
  await withMembers(1, [ADDS_AT_ONCE], async (cluster) => {
    const lone = cluster.member(0);
    await assertClosed(lone);
    const added = await grow(cluster);
    const { memberId } = identityOf(added);
    await changeMembers(lone, "MemberRemove", { ID: await idOf(added) });
    await withClient(lone, (client) => putMany(client, "k", 1));
    await assertClosed(lone);
    for (const [path, request] of greetings(lone, memberId))
      assert.match(await answerOf(lone, path, request), new RegExp(REMOVED_REFUSAL), path);
  });
});

it("a member on a disk from when it was alone learns from its later peers that it must not serve", async () => {
  await withMembers(1, [ADDS_AT_ONCE], async (cluster) => {
    const first = cluster.member(0);
    const copy = `${first.dataDir}.copy`;
    copyAtOnce(first, copy);
    const added = await grow(cluster);
    await withClient(added, (client) => putMany(client, "k", 10));
    await awaitSeen(added, 1);
    await first.stop("SIGTERM");
    replaceDisk(first, copy);
    cluster.restart(first);
    await until("they have met", 90_000, () => first.hasLogged("kept out"));
    await awaitSidelined(first, OTHER_HISTORY);
  });
});
