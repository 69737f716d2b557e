// @long 4
/** No change of `tls` and `auth` locks the operator out. The long form tries every pair of settings, in both directions. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { IS_LONG, partOf } from "../../support/parts.ts";
import { Company } from "./company.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE, started } from "./settled.ts";

const TRANSPORTS = [
  { name: "plaintext", unsafe: { plaintext: true, acceptPlaintext: false }, tls: null },
  ...["Server", "Mutual"].flatMap((mode) =>
    (IS_LONG ? [false, true] : [false]).map((acceptPlaintext) => ({
      name: `${mode}${acceptPlaintext ? " or plaintext" : ""}`,
      unsafe: { plaintext: false, acceptPlaintext },
      tls: { client: { mode } },
    })),
  ),
];
const SECRETS = ["one", "other"];
const SETTINGS = TRANSPORTS.flatMap(({ name, ...transport }) =>
  [...SECRETS, null].map((secret) => ({
    name: `${name}, ${secret === null ? "no auth" : `${secret} Secret`}`,
    secret,
    spec: { ...transport, auth: secret === null ? null : { rootSecretRef: { name: secret } } },
  })),
);
// The two Secrets are alike, so a cluster needs to start with only one of them.
const STARTS = SETTINGS.filter(({ secret }) => secret === "one" || (IS_LONG && secret === null));

for (const from of partOf(STARTS))
  it(`a cluster is ready after a change from ${from.name} to each other setting, and back`, async () => {
    for (const to of SETTINGS.filter((each) => each !== from)) {
      const test = async (sandbox: Sandbox): Promise<void> => {
        for (const name of SECRETS) new Company().put(sandbox, name, { password: name });
        for (const { name, secret, spec } of [from, to, from]) {
          sandbox.edit(spec as never);
          await sandbox.time.until(
            `by way of ${to.name}, it is ready with ${name}`,
            10 * MINUTE,
            () => sandbox.isSettled(3),
          );
          if (secret !== null) assert.equal(sandbox.world.rootPassword, secret);
        }
      };
      await started(1, test);
    }
  });
