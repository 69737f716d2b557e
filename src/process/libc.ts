/** Calls Linux's C library where Node has no function. */
import type * as Ffi from "node:ffi";

export interface Libc<T extends Ffi.FunctionDefinitions> {
  readonly functions: Ffi.WrappedFunctionsFromDefinitions<T>;
  /** A view of this thread's `errno`. */
  readonly errno: Int32Array;
  readonly addressOf: typeof Ffi.getRawPointer;
}

/** Throws if the library lacks one of the functions. */
export function openLibc<const T extends Ffi.FunctionDefinitions>(definitions: T): Libc<T> {
  const ffi = loadQuietly();
  const { lib, functions } = ffi.dlopen(null, definitions);
  const errnoAddress = lib.getFunction("__errno_location", { return: "pointer", arguments: [] })();
  const errno = ffi.toArrayBuffer(errnoAddress, Int32Array.BYTES_PER_ELEMENT, /* copy */ false);
  return { functions, errno: new Int32Array(errno), addressOf: ffi.getRawPointer };
}

/** Node warns that the module is experimental, and commands would print that among their own messages. */
function loadQuietly(): typeof Ffi {
  const emitWarning = process.emitWarning.bind(process);
  process.emitWarning = () => {};
  try {
    return process.getBuiltinModule("node:ffi");
  } finally {
    process.emitWarning = emitWarning;
  }
}
