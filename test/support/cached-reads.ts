/** Changes what the kernel answers to reads from the page cache. It must be imported before a store is opened. */
import { constants } from "node:os";
import { loadKoffi } from "../../src/base/koffi.ts";

/** EAGAIN if the bytes are not cached, and EOPNOTSUPP on a file system that cannot tell. Null leaves the read alone. */
type Failure = (fd: number, from: number, length: number) => "EAGAIN" | "EOPNOTSUPP" | null;

let failure: Failure = () => null;

export function failCachedReads(next: Failure): Disposable {
  const before = failure;
  failure = next;
  return { [Symbol.dispose]: () => void (failure = before) };
}

const koffi = loadKoffi();
const libc = koffi.load(null);
const setErrno: (errno: number) => void = koffi.errno.bind(koffi);

koffi.load = () => ({
  func(declaration) {
    const call = libc.func(declaration);
    if (!declaration.includes("preadv2")) return call;
    return (...values) => {
      const [fd, vector, , from] = values as [number, BigUint64Array, number, number];
      const code = failure(fd, from, Number(vector[1]));
      if (code === null) return call(...values);
      setErrno(constants.errno[code]);
      return -1;
    };
  },
});
