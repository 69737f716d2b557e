import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

type Mounted = { readonly path: string } & Disposable;

/** Mounts a small file system. Returns the reason if that is not permitted. */
export function mountSmall(mebibytes: number): Mounted | string {
  return mountWith(`mount -t tmpfs -o size=${mebibytes}m tmpfs "$0"`);
}

/** Mounts a sparse ext4, on which another program's file leaves `freeMebibytes`. Returns the reason if that is not permitted. */
export function mountUsed(mebibytes: number, freeMebibytes: number): Mounted | string {
  // The mount hides its own image, which is deleted with the folder.
  return mountWith(`
    mkfs.ext4 -q -m0 -N20000 -Jsize=16 -Elazy_itable_init=1,lazy_journal_init=1 "$0/image" ${mebibytes}m &&
    mount -o loop,noinit_itable "$0/image" "$0" &&
    fallocate -l $(($(stat -f -c '%a * %S' "$0") - ${freeMebibytes} * 1024 * 1024)) "$0/other"`);
}

/** `script` gets the mount point as `$0`. */
function mountWith(script: string): Mounted | string {
  const path = mkdtempSync(join(tmpdir(), "quorate-full-"));
  const unmount = (): void => {
    spawnSync("umount", ["--lazy", path]);
    rmSync(path, { recursive: true, force: true });
  };
  const { status, stderr } = spawnSync("sh", ["-c", script, path], { encoding: "utf8" });
  if (status === 0) return { path, [Symbol.dispose]: unmount };
  unmount();
  return `no file system can be mounted: ${stderr.trim()}`;
}
