/** The name server of the site. It knows the machines m1 to m3 of `DOMAIN`, and has their SRV records. */
import { createSocket } from "node:dgram";
import { once } from "node:events";

export const DOMAIN = "site.test";
export const NAME_SERVER = "10.0.0.254";

const HEADER_BYTES = 12;
const TYPE_A = 1;
const TYPE_SRV = 33;
/** A response of a server that offers recursion (RFC 1035, section 4.1.1). */
const FLAGS = 0x8180;
const NO_SUCH_NAME = 3;
/** The priority 0, the weight 0, and the port 2380 (RFC 2782). */
const SRV_HEAD = [0, 0, 0, 0, 2380 >> 8, 2380 & 0xff];

/** Returns the data of the records, or null if the name does not exist. */
function recordsOf(name: string, type: number): number[][] | null {
  const numbers = [1, 2, 3];
  const number = numbers.find((each) => name === `m${each}.${DOMAIN}`);
  if (number !== undefined) return type === TYPE_A ? [[10, 0, 0, number]] : [];
  if (name !== `_etcd-server-ssl._tcp.${DOMAIN}` || type !== TYPE_SRV) return null;
  return numbers.map((each) => {
    const labels = `m${each}.${DOMAIN}.`.split(".");
    return SRV_HEAD.concat(labels.flatMap((label) => [label.length, ...Buffer.from(label)]));
  });
}

/** A machine for whose address `isServed` returns false is told that no name exists. */
export async function serveNames(isServed: (address: string) => boolean): Promise<void> {
  const socket = createSocket("udp4", (query, { address, port }) => {
    const labels: string[] = [];
    let at = HEADER_BYTES;
    for (let length = query.readUInt8(at++); length > 0; length = query.readUInt8(at++)) {
      labels.push(query.toString("latin1", at, at + length));
      at += length;
    }
    const type = query.readUInt16BE(at);
    const found = isServed(address) ? recordsOf(labels.join("."), type) : null;
    // Each has the name of the question, its type, the class IN, and a TTL of 0.
    const records = (found ?? []).map((data) =>
      Buffer.from([0xc0, HEADER_BYTES, 0, type, 0, 1, 0, 0, 0, 0, 0, data.length, ...data]),
    );
    const answer = Buffer.concat([query.subarray(0, at + 4), ...records]);
    answer.writeUInt16BE(found === null ? FLAGS | NO_SUCH_NAME : FLAGS, 2);
    answer.writeUInt16BE(records.length, 6);
    answer.writeUInt16BE(0, 10);
    socket.send(answer, port, address, () => {});
  });
  await once(socket.bind(53, NAME_SERVER), "listening");
}
