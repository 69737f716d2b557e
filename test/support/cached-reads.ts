/** Changes what the kernel answers to reads from the page cache. It must be imported before a store is opened. */
import { constants } from "node:os";
import { openLibc } from "../../src/process/libc.ts";

/** EAGAIN if the bytes are not cached, and EOPNOTSUPP on a file system that cannot tell. Null leaves the read alone. */
type Failure = (fd: number, from: number, length: number) => "EAGAIN" | "EOPNOTSUPP" | null;

let failure: Failure = () => null;

export function failCachedReads(next: Failure): Disposable {
  const before = failure;
  failure = next;
  return { [Symbol.dispose]: () => void (failure = before) };
}

const { errno } = openLibc({});
const ffi = process.getBuiltinModule("node:ffi");
const { dlopen } = ffi;

ffi.dlopen = (path, definitions) => {
  const { lib, functions } = dlopen(path, definitions);
  const preadv2 = (...values) => {
    const [fd, vector, , from] = values;
    const code = failure(fd, Number(from), Number(ffi.getUint64(vector, 8)));
    if (code === null) return functions.preadv2(...values);
    errno[0] = constants.errno[code];
    return -1n;
  };
  return { lib, functions: { ...functions, preadv2 } };
};
