// @needs root, buildah
/** Builds both images of the Dockerfile, and runs a member in each. This needs no Kubernetes, so a commit can afford it. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { before, it } from "node:test";
import { QUORATE_VERSION } from "../../src/base/version.ts";
import { run, succeed } from "../support/tools.ts";
import { ROOT } from "../support/scan.ts";

const SCRIPTS = join(ROOT, "test/support/cluster");
const BUILD = { timeoutMs: 840_000 };

before(() => succeed([join(SCRIPTS, "node-image")], BUILD));

/** Starts the image's own command as its own user, and then runs `script` beside it. Returns the output of the script. */
async function besideMember(context, target: readonly string[], script: string): Promise<string> {
  const tag = `localhost/image-test:${randomUUID()}`;
  // With these empty folders, no running test cluster loads the image.
  const folder = mkdtempSync(join(tmpdir(), "image-"));
  const env = { Q8S_IMAGES: folder, Q8S_STATE: folder };
  const build = [join(SCRIPTS, "image"), tag, ROOT, join(ROOT, "Dockerfile"), ...target];
  let container = "";
  context.after(async () => {
    await run(["buildah", "rm", container]);
    await run(["buildah", "rmi", tag]);
    rmSync(folder, { recursive: true });
  });
  await succeed(build, { ...BUILD, env });
  container = (await succeed(["buildah", "from", "--pull-never", tag])).trim();
  const { OCIv1 } = JSON.parse(await succeed(["buildah", "inspect", "--type=image", tag]));
  const command = [...(OCIv1.config.Entrypoint ?? []), ...OCIv1.config.Cmd];
  const inside = ["sh", "-c", `"$@" >&2 & (${script}); code=$?; kill $!; wait; exit $code`, "sh"];
  // The image listens on etcd's usual ports, so it gets a network of its own.
  const isolated = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"];
  const buildah = ["buildah", "run", "--isolation=chroot", container, "--"];
  return await succeed([...isolated, ...buildah, ...inside, ...command]);
}

const putAndGet = (ctl: string): string =>
  `for try in $(seq 60); do ${ctl} put greeting hello >&2 && break; sleep 1; done; ${ctl} get greeting`;

/** Prints what is left of Node's package managers, and of the script that only the build needs. */
const LEFTOVERS = [
  "for name in npm npx corepack yarn yarnpkg; do command -v $name; done",
  "ls -d /usr/local/lib/node_modules /opt/yarn* /warm-cache.sh 2>/dev/null",
].join("; ");

/** Licenses that are Markdown files, or that lie among sources which the image does not need. */
const LICENSES = [
  "node-fetch/LICENSE.md",
  "bignumber.js/LICEN?E.md",
  "classic-level/deps/leveldb/leveldb-1.20/LICENSE",
  "classic-level/deps/snappy/snappy/COPYING",
];

it("the image has a member that serves without root, the operator, and the plugin, but no package manager", async (context) => {
  const script = `${LEFTOVERS}; id -u && ${putAndGet("quorate ctl")} && quorate-operator --version && kubectl-quorate --help >&2 && cd /opt/quorate/node_modules && ls ${LICENSES.join(" ")} >&2`;
  const [user, key, value, operator] = (await besideMember(context, [], script)).split("\n");
  assert.deepEqual([user, key, value], ["65532", "greeting", "hello"]);
  assert.ok(operator.includes(QUORATE_VERSION), operator);
});

it("the image in etcd's layout serves under etcd's names, and has no package manager", async (context) => {
  const output = await besideMember(
    context,
    ["--target=etcd"],
    `${LEFTOVERS}; ${putAndGet("etcdctl")}`,
  );
  assert.equal(output, "greeting\nhello\n");
});
