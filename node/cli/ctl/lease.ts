/** The `quorate ctl lease` commands. They follow etcdctl in their output and exit codes. */
import { hex16 } from "../../../src/base/hex.ts";
import { sleep, systemTime } from "../../../src/process/time.ts";
import { Lease } from "../../../src/api/gen/methods.ts";
import type { LeaseKeepAliveResponse } from "../../../src/api/gen/lease.ts";
import { encodeResponseHeader } from "../../../src/api/gen/header.ts";
import { assertDefined } from "../../../src/base/assert.ts";
import * as flag from "../../../src/process/flag.ts";
import { type Context, command, headerFields } from "./context.ts";
import { badArgs, CtlError, Exit, messageOf } from "./exit.ts";
import { FIELD_FORMATS } from "./globals.ts";
import { bytesJson, headerJson, stringJson } from "./go-json.ts";
import { parseInt64, quote } from "./go-text.ts";
import { HOLDERS_FLAGS, listHolders } from "./holders.ts";
import { parseLeaseId } from "./kv-requests.ts";
import { bytesOf, toLatin1 } from "./kv-text.ts";
import { REPORT_FORMATS } from "./report.ts";

const BAD_ID_MESSAGE = "bad lease ID arg";
const RENEWALS_PER_TTL = 3;

function idField(id: bigint, isHex: boolean): string {
  return `"ID" : ${isHex ? hex16(id) : id}\n`;
}

/**
 * Returns the json and protobuf printers of a lease response. `jsonFields` is JSON text without braces, such as `"ID":1,"TTL":5`.
 * As in etcdctl, the JSON has the header's fields next to those, and the protobuf output has only the header.
 */
function printersWithHeader(
  header: LeaseKeepAliveResponse["header"],
  jsonFields: string,
): {
  json: () => string;
  protobuf: () => Uint8Array;
} {
  return {
    json: () => `{${headerJson(header)},${jsonFields}}`,
    protobuf: () => encodeResponseHeader(assertDefined(header, "an answer has a header")),
  };
}

function showRenewal(ctl: Context, { header, id, ttl }: LeaseKeepAliveResponse): void {
  ctl.show({
    simple: () => `lease ${hex16(id)} keepalived with TTL(${ttl})\n`,
    fields: () => `${headerFields(header, ctl.isHex)}${idField(id, ctl.isHex)}"TTL" : ${ttl}\n`,
    ...printersWithHeader(header, `"ID":${id},"TTL":${ttl}`),
  });
}

/** Awaits `answer`, and gives any failure the exit code of a connection error, as etcdctl does for these commands. */
async function withConnectionExitCode<T>(answer: Promise<T>): Promise<T> {
  try {
    return await answer;
  } catch (thrown) {
    throw new CtlError(Exit.badConnection, messageOf(thrown));
  }
}

export const LEASE_COMMANDS = [
  command({
    words: "lease grant",
    usage: "TTL",
    help: "creates a lease of TTL seconds",
    formats: FIELD_FORMATS,
    misuse: "lease grant command needs TTL argument",
    async run(ctl, [text]) {
      let ttl: number;
      try {
        ttl = Number(parseInt64(text, 10));
      } catch (thrown) {
        throw badArgs(`bad TTL (${messageOf(thrown)})`);
      }
      const client = await ctl.client();
      const answer = await client
        .call(Lease.leaseGrant, { ttl, id: 0n }, "write")
        .catch((thrown: unknown) => {
          throw new CtlError(Exit.error, `failed to grant lease (${messageOf(thrown)})`);
        });
      const { header, id, error } = answer;
      ctl.show({
        simple: () => `lease ${hex16(id)} granted with TTL(${answer.ttl}s)\n`,
        fields: () =>
          `${headerFields(header, ctl.isHex)}${idField(id, ctl.isHex)}"TTL" : ${answer.ttl}\n`,
        ...printersWithHeader(
          header,
          `"ID":${id},"TTL":${answer.ttl},"Error":${stringJson(error)}`,
        ),
      });
    },
  }),
  command({
    words: "lease revoke",
    usage: "LEASE",
    help: "ends a lease and deletes its keys",
    formats: FIELD_FORMATS,
    misuse: "lease revoke command needs 1 argument",
    async run(ctl, [text]) {
      const id = parseLeaseId(text, BAD_ID_MESSAGE);
      const client = await ctl.client();
      const answer = await client
        .call(Lease.leaseRevoke, { id }, "write")
        .catch((thrown: unknown) => {
          throw new CtlError(Exit.error, `failed to revoke lease (${messageOf(thrown)})`);
        });
      ctl.show({
        message: ["LeaseRevokeResponse", answer],
        simple: () => `lease ${hex16(id)} revoked\n`,
        fields: () => headerFields(answer.header, ctl.isHex),
      });
    },
  }),
  command({
    words: "lease timetolive",
    usage: "LEASE",
    help: "prints the remaining time of a lease",
    flags: { keys: flag.boolean(false, "print the attached keys too") },
    formats: FIELD_FORMATS,
    misuse: "lease timetolive command needs lease ID as argument",
    async run(ctl, [text]) {
      const id = parseLeaseId(text, BAD_ID_MESSAGE);
      const wantsKeys = ctl.flags.keys;
      const client = await ctl.client();
      const request = { id, keys: wantsKeys };
      const answer = await withConnectionExitCode(
        client.call(Lease.leaseTimeToLive, request, "read"),
      );
      const { header, ttl, grantedTtl, keys } = answer;
      const keysJson = keys.length === 0 ? "null" : `[${keys.map(bytesJson).join(",")}]`;
      ctl.show({
        simple: () => {
          if (grantedTtl === 0 && ttl === -1) return `lease ${hex16(answer.id)} already expired\n`;
          // Keys may be any bytes, so the line is built as latin1, with one character for each byte.
          const texts = keys.map((key) => Buffer.from(key).toString("latin1")).join(" ");
          const attached = wantsKeys ? `, attached keys([${texts}])` : "";
          return bytesOf(
            toLatin1(
              `lease ${hex16(answer.id)} granted with TTL(${grantedTtl}s), remaining(${ttl}s)`,
            ) + `${attached}\n`,
          );
        },
        fields: () => {
          const lines = keys.map((key) => `"Key" : ${quote(key)}\n`).join("");
          const times = `"TTL" : ${ttl}\n"GrantedTTL" : ${grantedTtl}\n`;
          return `${headerFields(header, ctl.isHex)}${idField(answer.id, ctl.isHex)}${times}${lines}`;
        },
        ...printersWithHeader(
          header,
          `"id":${answer.id},"ttl":${ttl},"granted-ttl":${grantedTtl},"keys":${keysJson}`,
        ),
      });
    },
  }),
  command({
    words: "lease list",
    help: "lists all leases",
    flags: HOLDERS_FLAGS,
    formats: ({ flags }) => (flags.holders ? REPORT_FORMATS : FIELD_FORMATS),
    async run(ctl) {
      if (ctl.flags.holders) {
        await listHolders(ctl, ctl.flags.limit);
        return;
      }
      const client = await ctl.client();
      const { header, leases } = await withConnectionExitCode(
        client.call(Lease.leaseLeases, {}, "read"),
      );
      ctl.show({
        simple: () =>
          `found ${leases.length} leases\n${leases.map(({ id }) => `${hex16(id)}\n`).join("")}`,
        fields: () =>
          headerFields(header, ctl.isHex) + leases.map(({ id }) => idField(id, ctl.isHex)).join(""),
        ...printersWithHeader(
          header,
          `"leases":[${leases.map(({ id }) => `{"id":${id}}`).join(",")}]`,
        ),
      });
    },
  }),
  command({
    words: "lease keep-alive",
    usage: "LEASE",
    help: "renews a lease until the command is stopped",
    flags: { once: flag.boolean(false, "renew the lease once and exit") },
    formats: FIELD_FORMATS,
    misuse: "lease keep-alive command needs lease ID as argument",
    async run(ctl, [text]) {
      const id = parseLeaseId(text, BAD_ID_MESSAGE);
      const client = await ctl.client();
      const show = (answer: LeaseKeepAliveResponse): void => showRenewal(ctl, answer);
      if (ctl.flags.once) {
        show(await withConnectionExitCode(client.leases.renew(id)));
        return;
      }
      for (;;) {
        // The renewal has no timeout. The answer is null if the user has stopped the command, or if the lease is gone.
        const answer = await client.leases.renew(id, ctl.unlimited).catch((thrown: unknown) => {
          if (ctl.io.signal.aborted) return null;
          if (messageOf(thrown) === "etcdserver: requested lease not found") return null;
          throw new CtlError(Exit.badConnection, messageOf(thrown));
        });
        if (answer === null) break;
        show(answer);
        await sleep(systemTime, (answer.ttl * 1000) / RENEWALS_PER_TTL, ctl.io.signal);
      }
      if (ctl.format === "simple" && !ctl.io.signal.aborted)
        ctl.print(`lease ${hex16(id)} expired or revoked.\n`);
    },
  }),
];
