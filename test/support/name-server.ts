/**
 * A name server on 127.0.0.1, for a network of a test's own. Arguments: `NAME=MILLISECONDS`. Such a name has the address
 * 127.0.0.1, and each answer takes so long. With `NAME=MILLISECONDS,PORT` it also has an SRV record for this port of
 * localhost. Questions about other names get no answer.
 */
import { createSocket } from "node:dgram";

const HEADER_BYTES = 12;
const TYPE_A = 1;
const TYPE_SRV = 33;
/** A response of a server that offers recursion, without an error (RFC 1035, section 4.1.1). */
const FLAGS = 0x8180;
/** The name of the question, type A, class IN, a TTL of 0, and the four bytes of the address. */
const RECORD = Buffer.from([0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1]);

/** Like `RECORD`, with the priority 0, the weight 0, the port and the target (RFC 2782). */
function srvRecord(port: number): Buffer {
  const data = Buffer.from("\0\0\0\0\0\0\x09localhost\0");
  data.writeUInt16BE(port, 4);
  return Buffer.from([0xc0, HEADER_BYTES, 0, TYPE_SRV, 0, 1, 0, 0, 0, 0, 0, data.length, ...data]);
}

const names = new Map(process.argv.slice(2).map((word) => word.split("=") as [string, string]));
const socket = createSocket("udp4", (query, { address, port }) => {
  const labels: string[] = [];
  let at = HEADER_BYTES;
  for (let length = query.readUInt8(at++); length > 0; length = query.readUInt8(at++)) {
    labels.push(query.toString("latin1", at, at + length));
    at += length;
  }
  const [delay, service] = names.get(labels.join("."))?.split(",") ?? [];
  if (delay === undefined) return;
  const type = query.readUInt16BE(at);
  const records: Buffer[] = type === TYPE_A ? [RECORD] : [];
  if (type === TYPE_SRV && service !== undefined) records.push(srvRecord(Number(service)));
  const answer = Buffer.concat([query.subarray(0, at + 4), ...records]);
  answer.writeUInt16BE(FLAGS, 2);
  answer.writeUInt16BE(records.length, 6);
  answer.writeUInt16BE(0, 10);
  setTimeout(() => socket.send(answer, port, address), Number(delay));
});
socket.bind(53, "127.0.0.1", () => console.log("ready"));
