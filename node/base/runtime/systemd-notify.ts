/** Notifies systemd that the service is ready (sd_notify), for units with `Type=notify`. */
import { constants, endianness } from "node:os";
import { getSystemErrorName } from "node:util";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { openLibc } from "../../../src/process/libc.ts";

const READY = Buffer.from("READY=1");
const RETRY_MS = 100;

/** Constants of Linux's socket API. */
const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const MSG_DONTWAIT = 0x40;

/** Sends the notification from this process, because systemd ignores other senders unless the unit says `NotifyAccess=all`. */
export function notifyReady(
  logger: Logger,
  path: string = process.env["NOTIFY_SOCKET"] ?? "",
): void {
  if (path === "") return;
  try {
    const isQueueFull = !sendDatagram(path, READY);
    if (isQueueFull) setTimeout(notifyReady, RETRY_MS, logger, path).unref();
  } catch (error) {
    const reason = QuorateError.from(error).message;
    logger.warn({ socket: path, reason }, "could not notify systemd");
  }
}

/**
 * Sends a datagram through the C library, since Node has no datagrams for Unix sockets. A path that starts with `@` is an
 * abstract name. Returns false if the receiver's queue is full, as it can be during a boot.
 */
function sendDatagram(path: string, message: Buffer): boolean {
  if (process.platform !== "linux") throw new Error("systemd exists only on Linux");
  const { functions: libc, errno } = openLibc({
    socket: { arguments: ["i32", "i32", "i32"], return: "i32" },
    sendto: { arguments: ["i32", "pointer", "u64", "i32", "pointer", "u32"], return: "i64" },
    close: { arguments: ["i32"], return: "i32" },
  });
  const checked = (call: string, result: number): number => {
    if (result < 0) throw new Error(`${call}: ${getSystemErrorName(-(errno[0] as number))}`);
    return result;
  };
  // A sockaddr_un: the family in two bytes, then the name.
  const address = Buffer.from(`\0\0${path.replace(/^@/, "\0")}`);
  address[endianness() === "LE" ? 0 : 1] = AF_UNIX;
  const socket = checked("socket", libc.socket(AF_UNIX, SOCK_DGRAM, 0));
  try {
    const size = BigInt(message.length);
    const sent = Number(libc.sendto(socket, message, size, MSG_DONTWAIT, address, address.length));
    if (sent < 0 && errno[0] === constants.errno.EAGAIN) return false;
    checked("sendto", sent);
    return true;
  } finally {
    libc.close(socket);
  }
}
