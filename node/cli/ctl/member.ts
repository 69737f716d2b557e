/** `quorate ctl member add`, `remove`, `update`, `promote`, and `list`, with the output formats of etcdctl. */
import type { Member, MemberListResponse } from "../../../src/api/gen/cluster.ts";
import { Cluster } from "../../../src/api/gen/methods.ts";
import type { ResponseHeader } from "../../../src/api/gen/header.ts";
import { assertDefined } from "../../../src/base/assert.ts";
import * as flag from "../../../src/process/flag.ts";
import { awaitPromotion, promote } from "./await-promotion.ts";
import { type Context, command, headerFields } from "./context.ts";
import { badArgs } from "./exit.ts";
import { FORMATS, MESSAGE_FORMATS } from "./globals.ts";
import { headerJson, stringJson } from "./go-json.ts";
import { quote } from "./go-text.ts";
import { CONSISTENCY, isSerializable } from "./kv-requests.ts";
import { memberIdOf } from "./member-id.ts";

const PEER_URLS = { "peer-urls": flag.text("", "peer URLs of the member, comma-separated") };
const NO_ID = "member ID is not provided";
const TABLE_HEADER = ["ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"];

/** Go's `%16x`: padded with spaces. */
function wideHex(id: bigint): string {
  return id.toString(16).padStart(16);
}

function clusterIdText(header: ResponseHeader | null): string {
  return wideHex(assertDefined(header, "an answer has a header").clusterId);
}

function badIdText(reason: string): string {
  return `bad member ID arg (${reason}), expecting ID in Hex`;
}

function peerUrls(ctl: Context<typeof PEER_URLS>): string[] {
  const text = ctl.flags["peer-urls"];
  if (text === "") throw badArgs("member peer urls not provided");
  return text.split(",");
}

/** Environment variables to start the new member with. */
function startEnvironment(
  name: string,
  added: Member,
  members: readonly Member[],
  advertised: string,
): string {
  const cluster = members.flatMap((one) =>
    one.peerUrls.map((url) => `${one.id === added.id ? name : one.name}=${url}`),
  );
  return [
    `ETCD_NAME=${quote(name)}`,
    `ETCD_INITIAL_CLUSTER=${quote(cluster.join(","))}`,
    `ETCD_INITIAL_ADVERTISE_PEER_URLS=${quote(advertised)}`,
    'ETCD_INITIAL_CLUSTER_STATE="existing"\n',
  ].join("\n");
}

function tableRow(member: Member): string[] {
  return [
    member.id.toString(16),
    member.name === "" ? "unstarted" : "started",
    member.name,
    member.peerUrls.join(","),
    member.clientUrls.join(","),
    String(member.isLearner),
  ];
}

function listFields(answer: MemberListResponse, isHex: boolean): string {
  const members = answer.members.map(({ id, name, peerUrls: peers, clientUrls, isLearner }) =>
    [
      `"ID" : ${id.toString(isHex ? 16 : 10)}`,
      `"Name" : ${quote(name)}`,
      ...peers.map((url) => `"PeerURL" : ${quote(url)}`),
      ...clientUrls.map((url) => `"ClientURL" : ${quote(url)}`),
      `"IsLearner" : ${isLearner}\n\n`,
    ].join("\n"),
  );
  return headerFields(answer.header, isHex) + members.join("");
}

/** Formats the member list as JSON for --hex. As in etcdctl, ids are hexadecimal strings, and `isLearner` is missing. */
function hexJson(answer: MemberListResponse): string {
  // Turns `"member_id":255` into `"member_id":"ff"`, and does the same for `cluster_id`.
  const withHexIds = (json: string): string =>
    json.replace(/(_id":)(\d+)/g, (_, name: string, id: string) => {
      return `${name}"${BigInt(id).toString(16)}"`;
    });
  const urls = (list: readonly string[]): string =>
    list.length === 0 ? "null" : `[${list.map(stringJson).join(",")}]`;
  const members = answer.members.map(
    ({ id, name, peerUrls: peers, clientUrls }) =>
      `{"ID":"${id.toString(16)}","name":"${name}","peerURLs":${urls(peers)},"clientURLs":${urls(clientUrls)}}`,
  );
  const all = members.length === 0 ? "" : `,"members":[${members.join(",")}]`;
  return `{"header":{${withHexIds(headerJson(answer.header))}}${all}}`;
}

export const MEMBER_COMMANDS = [
  command({
    words: "member add",
    usage: "NAME --peer-urls=URLS",
    help: "adds a member; start its process afterwards",
    countsArguments: true,
    flags: {
      ...PEER_URLS,
      learner: flag.boolean(false, "add the member as a learner, which does not vote"),
    },
    formats: MESSAGE_FORMATS,
    async run(ctl) {
      const [name, ...more] = ctl.args;
      if (name === undefined) throw badArgs("member name not provided");
      if (more.length > 0) {
        const urls = ctl.args.filter((arg) => /^http/i.test(arg));
        const hints = urls.map((url) => `, did you mean --peer-urls=${url}`).join("");
        throw badArgs(`too many arguments${hints}`);
      }
      const request = { peerUrls: peerUrls(ctl), isLearner: ctl.flags.learner };
      const client = await ctl.client();
      const answer = await client.call(Cluster.memberAdd, request, "write");
      const member = assertDefined(answer.member, "the answer names the member that was added");
      ctl.show({
        message: ["MemberAddResponse", answer],
        simple: () => {
          const how = member.isLearner ? " as learner " : " ";
          const added = `Member ${wideHex(member.id)} added${how}to cluster ${clusterIdText(answer.header)}\n`;
          return `${added}\n${startEnvironment(name, member, answer.members, ctl.flags["peer-urls"])}`;
        },
      });
    },
  }),
  command({
    words: "member remove",
    usage: "MEMBER",
    help: "removes the member with this ID or name",
    formats: MESSAGE_FORMATS,
    misuse: NO_ID,
    async run(ctl, [text]) {
      const id = await memberIdOf(ctl, text, badIdText);
      const answer = await (await ctl.client()).call(Cluster.memberRemove, { id }, "write");
      ctl.show({
        message: ["MemberRemoveResponse", answer],
        simple: () =>
          `Member ${wideHex(id)} removed from cluster ${clusterIdText(answer.header)}\n`,
      });
    },
  }),
  command({
    words: "member update",
    usage: "MEMBER --peer-urls=URLS",
    help: "changes the peer URLs of the member with this ID or name",
    flags: PEER_URLS,
    formats: MESSAGE_FORMATS,
    misuse: NO_ID,
    async run(ctl, [text]) {
      const urls = peerUrls(ctl);
      const id = await memberIdOf(ctl, text, badIdText);
      const request = { id, peerUrls: urls };
      const answer = await (await ctl.client()).call(Cluster.memberUpdate, request, "write");
      ctl.show({
        message: ["MemberUpdateResponse", answer],
        simple: () => `Member ${wideHex(id)} updated in cluster ${clusterIdText(answer.header)}\n`,
      });
    },
  }),
  command({
    words: "member promote",
    usage: "MEMBER",
    help: "makes the learner with this ID or name a voting member",
    flags: {
      wait: flag.boolean(
        false,
        "wait until the learner has caught up, without a limit unless --command-timeout is set; succeed if the member already votes",
      ),
    },
    formats: MESSAGE_FORMATS,
    misuse: NO_ID,
    async run(ctl, [text]) {
      const { id, answer, wasVoter } = await (ctl.flags.wait
        ? awaitPromotion(ctl, text, badIdText)
        : promote(ctl, await memberIdOf(ctl, text, badIdText)));
      const outcome = wasVoter ? "already votes" : "promoted";
      ctl.show({
        message: ["MemberPromoteResponse", answer],
        simple: () =>
          `Member ${wideHex(id)} ${outcome} in cluster ${clusterIdText(answer.header)}\n`,
      });
    },
  }),
  command({
    words: "member list",
    help: "lists the members",
    flags: CONSISTENCY,
    formats: FORMATS,
    async run(ctl) {
      const linearizable = !isSerializable(ctl.flags);
      const kind = linearizable ? "read" : "local";
      const answer = await (await ctl.client()).call(Cluster.memberList, { linearizable }, kind);
      const rows = answer.members.map(tableRow);
      ctl.show({
        message: ["MemberListResponse", answer],
        simple: () => rows.map((row) => `${row.join(", ")}\n`).join(""),
        fields: () => listFields(answer, ctl.isHex),
        table: [TABLE_HEADER, rows],
        ...(ctl.isHex ? { json: () => hexJson(answer) } : {}),
      });
    },
  }),
];
