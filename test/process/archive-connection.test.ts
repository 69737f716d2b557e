/** The archiver connects with the flags and the variables of `quorate ctl`. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { addVariables } from "../../node/cli/archive/connection.ts";
import { Cluster, commandOf, STABLE } from "../support/cluster.ts";
import { command } from "../support/command-io.ts";
import { scratch } from "../support/fixtures/offline.ts";
import { Pki } from "../support/tls.ts";
import { Running, until } from "../support/tools.ts";

describe("the archiver", () => {
  it("archives with the variables of ctl, and proves with its flags, as a user with the root role", async () => {
    using folder = scratch();
    using store = scratch();
    const tls = new Pki(folder.path);
    const cluster = await Cluster.start({
      product: "quorate",
      members: 1,
      flags: [...STABLE, "--bcrypt-cost=4"],
      tls,
    });
    await cluster.use(async () => {
      const flags = [`--endpoints=${cluster.endpoints}`, ...tls.clientFlags];
      const users = ["root", "keeper"].flatMap((name) => [
        `user add ${name}:secret`,
        `user grant-role ${name} root`,
      ]);
      for (const words of [...users, "put k v", "auth enable"])
        assert.equal((await command(["ctl", ...words.split(" "), ...flags])).code, 0);
      const variables = [...flags, "--user=keeper:secret"].map((flag) => {
        const [, name = "", value] = /^--([^=]+)=(.*)$/.exec(flag) ?? [];
        return [`ETCDCTL_${name.toUpperCase()}`, value];
      });
      const place = [`--store-dir=${store.path}`, "--cluster=kv"];
      const archiver = new Running(
        [...commandOf("quorate"), "archive", "run", ...place, "--port=0", "--interval=1s"],
        {
          env: Object.fromEntries(variables),
          timeoutMs: 120_000,
        },
      );
      try {
        const prove = [
          "archive",
          "prove",
          ...place,
          ...flags,
          `--quorate=${commandOf("quorate").join(" ")}`,
        ];
        await until(
          "the archive is proved",
          90_000,
          async () => (await command([...prove, "--user=keeper", "--password=secret"])).code === 0,
        );
        assert.match(
          (await command([...prove, "--user=keeper"])).stdout,
          /keeper needs a password/,
        );
      } finally {
        archiver.child.kill();
        await archiver.finished;
      }
    });
  });

  it("takes no credentials from variables that the command line contradicts", () => {
    const environment = {
      ETCDCTL_ENDPOINTS: "a:1",
      ETCDCTL_CACERT: "ca",
      ETCDCTL_USER: "ann",
      ETCDCTL_PASSWORD: "p",
    };
    const namesWith = (given: Record<string, string>): string =>
      [...addVariables(new Map(Object.entries(given)), environment).keys()].toSorted().join(" ");
    assert.equal(namesWith({}), "cacert endpoints password user");
    assert.equal(namesWith({ "tls-dir": "d" }), "endpoints tls-dir");
    assert.equal(namesWith({ "root-passwords": "f" }), "endpoints root-passwords");
    assert.equal(namesWith({ endpoints: "http://b:1" }), "endpoints password user");
    assert.equal(namesWith({ user: "root:q" }), "cacert endpoints user");
    assert.equal(namesWith({ endpoints: "unix:/run/kv" }), "endpoints password user");
    const withToken = (given: [string, string][]): boolean =>
      addVariables(new Map(given), { ETCDCTL_AUTH_JWT_TOKEN: "t" }).has("auth-jwt-token");
    assert.deepEqual([withToken([]), withToken([["user", "root:q"]])], [true, false]);
    assert.throws(() => namesWith({ "tls-dir": "d", cert: "c" }), /either --tls-dir or --cert/);
  });
});
