/** Notifies systemd that the service is ready (sd_notify), for units with `Type=notify`. */
import { spawn } from "node:child_process";
import { constants, endianness } from "node:os";
import { getSystemErrorName } from "node:util";
import { QuorateError } from "../../src/base/errors.ts";
import { loadKoffi } from "../../src/base/koffi.ts";
import type { Logger } from "../../src/base/ports.ts";

const READY = Buffer.from("READY=1");
const RETRY_MS = 100;

/** Constants of Linux's socket API. */
const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const MSG_DONTWAIT = 0x40;

/**
 * Sends the notification from this process, because systemd ignores other senders unless the unit says `NotifyAccess=all`. Runs
 * `systemd-notify` only if that fails.
 */
export function notifyReady(
  logger: Logger,
  path: string = process.env["NOTIFY_SOCKET"] ?? "",
): void {
  if (path === "") return;
  try {
    const isQueueFull = !sendDatagram(path, READY);
    if (isQueueFull) setTimeout(notifyReady, RETRY_MS, logger, path).unref();
  } catch (error) {
    logger.warn(
      { socket: path, reason: QuorateError.from(error).message },
      "could not notify systemd directly, will run systemd-notify, which needs NotifyAccess=all in the unit",
    );
    const child = spawn("systemd-notify", ["--ready", `--pid=${process.pid}`], { stdio: "ignore" });
    child.once("error", ({ message }) =>
      logger.warn(
        { reason: message },
        "could not run systemd-notify, although NOTIFY_SOCKET is set",
      ),
    );
  }
}

/**
 * Sends a datagram through the C library, since Node has no datagrams for Unix sockets. A path that starts with `@` is an
 * abstract name. Returns false if the receiver's queue is full, as it can be during a boot.
 */
function sendDatagram(path: string, message: Buffer): boolean {
  if (process.platform !== "linux") throw new Error("systemd exists only on Linux");
  const koffi = loadKoffi();
  const libc = koffi.load(null);
  const checked = (call: string, result: number): number => {
    if (result < 0) throw new Error(`${call}: ${getSystemErrorName(-koffi.errno())}`);
    return result;
  };
  // A sockaddr_un: the family in two bytes, then the name.
  const address = Buffer.from(`\0\0${path.replace(/^@/, "\0")}`);
  address[endianness() === "LE" ? 0 : 1] = AF_UNIX;
  const open = libc.func("int socket(int, int, int)");
  const send = libc.func("long sendto(int, const void *, size_t, int, const void *, unsigned int)");
  const close = libc.func("int close(int)");
  const socket = checked("socket", open(AF_UNIX, SOCK_DGRAM, 0));
  try {
    const sent = send(socket, message, message.length, MSG_DONTWAIT, address, address.length);
    if (sent < 0 && koffi.errno() === constants.errno.EAGAIN) return false;
    checked("sendto", sent);
    return true;
  } finally {
    close(socket);
  }
}
