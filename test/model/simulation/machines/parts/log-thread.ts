/** Takes the place of `node/replica/storage/log-thread.ts`: the disk writes without a second thread. */
import { machine } from "simulated:machine";
import type { ThreadWrite } from "../../../../../node/replica/storage/log-thread.ts";

const EIO = -5;

export class LogThread {
  readonly isReady = true;

  useBatchBuffer(): void {}

  /** The data are in flight until the write is done, so a power failure may tear them. */
  async write(fd: number, offset: number, bytes: Uint8Array): Promise<ThreadWrite> {
    const beganMs = machine.monotonicMs();
    const finish = machine.fs.beginWrite(fd, bytes, offset);
    await new Promise<void>((resolve) => machine.afterDisk(resolve));
    const tookMs = machine.monotonicMs() - beganMs;
    return { errno: finish?.() === true ? 0 : EIO, tookMs };
  }

  async close(): Promise<void> {}
}
