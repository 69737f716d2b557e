import {
  ConnectionError,
  DEFAULT_WINDOW_BYTES,
  ErrorCode,
  FRAME_PAYLOAD_BYTES_MAX,
  Setting,
  WINDOW_MAX,
  readUint32,
} from "./frame.ts";

/**
 * The peer's HTTP/2 SETTINGS that matter to a sender that neither pushes nor compresses headers. The size of the header table is
 * not among them, because each block from `encodeFields` declares a size of 0.
 */
export class PeerSettings {
  initialWindowBytes: number = DEFAULT_WINDOW_BYTES;
  frameBytesMax: number = FRAME_PAYLOAD_BYTES_MAX;

  /** Applies a SETTINGS payload. Returns by how much the window of open streams changes. */
  apply(bytes: Uint8Array, from: number, end: number): number {
    const oldWindowBytes = this.initialWindowBytes;
    // Each setting has 6 bytes: an identifier of 2 bytes, and a value of 4.
    if ((end - from) % 6 !== 0)
      throw new ConnectionError(ErrorCode.frameSizeError, "SETTINGS with an invalid length");
    for (let at = from; at < end; at += 6) {
      const id = ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
      this.#set(id, readUint32(bytes, at + 2));
    }
    return this.initialWindowBytes - oldWindowBytes;
  }

  #set(id: number, value: number): void {
    if (id === Setting.initialWindowSize) {
      if (value > WINDOW_MAX)
        throw new ConnectionError(ErrorCode.flowControlError, "a window over 2^31-1");
      this.initialWindowBytes = value;
    } else if (id === Setting.maxFrameSize) {
      if (value < 16_384 || value > 16_777_215) {
        throw new ConnectionError(ErrorCode.protocolError, "SETTINGS_MAX_FRAME_SIZE out of range");
      }
      // Larger frames would not fit into a segment of the output buffer.
      this.frameBytesMax = Math.min(value, FRAME_PAYLOAD_BYTES_MAX);
    } else if (id === Setting.enablePush && value > 1) {
      throw new ConnectionError(ErrorCode.protocolError, "SETTINGS_ENABLE_PUSH out of range");
    }
  }
}
