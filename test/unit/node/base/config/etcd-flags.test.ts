/** A member starts with flags, environment variables and files that were written for etcd 3.5, 3.6 or 3.7. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";

import { loadConfig } from "../../../../../node/base/config/config.ts";
import { FLAG_NAMES } from "../../../../../node/base/config/flags.ts";
import { readSettings, type Settings } from "../../../../../node/base/config/sources.ts";

/** The flags of etcd 3.5.21, 3.6.8 and 3.7.4, by the versions that have them, and the keys of their configuration files. */
const { flags, keys } = JSON.parse(
  readFileSync(new URL("../../../../support/fixtures/etcd/flags.json", import.meta.url), "utf8"),
) as { readonly flags: Readonly<Record<string, string[]>>; readonly keys: string[] };

const SAMPLES: Readonly<Record<string, string>> = {
  boolean: "false",
  integer: "5",
  duration: "5s",
};

/** A valid value of the flag: its default, or a sample of its kind. */
function sample(name: string): string {
  const flag = FLAG_NAMES.get(name);
  return flag?.default || (SAMPLES[flag?.kind ?? ""] ?? "");
}

function settings(
  args: readonly string[],
  environment: Readonly<Record<string, string>>,
  file = "",
): Settings {
  return readSettings({ args, environment, readFile: () => file });
}

describe("a flag of etcd", () => {
  for (const [versions, names] of Object.entries(flags)) {
    it(`is known on the command line and in the environment (${versions})`, () => {
      for (const name of names.filter((each) => each !== "version")) {
        const value = sample(name);
        const variable = `ETCD_${name.toUpperCase().replaceAll("-", "_")}`;
        const { values } = settings([`--${name}=${value}`], {});
        assert.equal(values.size, 1, name);
        if (value === "") continue;
        const given = settings([], { [variable]: value });
        assert.deepEqual(given, { values, warnings: [] }, variable);
      }
    });

    it(`has an effect, or causes a warning (${versions})`, () => {
      const alone = names.filter((name) => !["version", "listen-client-urls"].includes(name));
      for (const name of alone) {
        const { warnings } = loadConfig([`--${name}=${sample(name)}`], {});
        const served = FLAG_NAMES.get(name)?.help !== "";
        assert.equal(warnings.length, served ? 0 : 1, `${name}: ${warnings.join()}`);
      }
    });
  }

  it("that etcd ignores takes any value, or none", () => {
    assert.equal(loadConfig(["--cluster-active-size=anything", "-v"], {}).warnings.length, 2);
  });

  it("is accepted in a file", () => {
    for (const key of keys) {
      const { values, warnings } = settings(["--config-file=f"], {}, `${key}: '${sample(key)}'`);
      assert.ok(values.size + warnings.length > 0, key);
    }
  });

  it("can be set by its former name, unless the current name is also given", () => {
    const read = (...args: string[]): number => loadConfig(args, {}).watchProgressMs;
    const [former, currentName] = [
      "--experimental-watch-progress-notify-interval",
      "--watch-progress-notify-interval",
    ];
    assert.equal(read(`${former}=5s`), 5_000);
    assert.equal(read(`${currentName}=7s`, `${former}=5s`), 7_000);
    const environment = { ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL: "9s" };
    assert.equal(loadConfig([`${former}=5s`], environment).watchProgressMs, 5_000);
    assert.equal(loadConfig([], environment).watchProgressMs, 9_000);
  });
});

describe("feature gates", () => {
  const read = (gates: string): ReturnType<typeof loadConfig> =>
    loadConfig([`--feature-gates=${gates}`], {});

  it("of etcd have an effect, or cause a warning", () => {
    const inert = {
      StopGRPCServiceOnDefrag: false,
      TxnModeWriteWithSharedBuffer: true,
      LeaseCheckpoint: true,
      LeaseCheckpointPersist: true,
      FastLeaseKeepAlive: true,
      PriorityRequest: false,
      NonBlockingDefrag: true,
    };
    for (const [name, always] of Object.entries(inert)) {
      assert.deepEqual(read(`${name}=${always}`).warnings, []);
      assert.deepEqual(read(`${name}=${!always}`).warnings, [
        `--feature-gates: ${name}=${!always} is accepted, but has no effect`,
      ]);
    }
    assert.equal(read("InitialCorruptCheck=true").integrity.initialCheck, true);
    assert.equal(read("CompactHashCheck=true").integrity.compactHashCheckMs, 60_000);
  });

  it("can be set by their stage, and accept the booleans of Go", () => {
    const { integrity, warnings } = read("AllAlpha=T, CompactHashCheck = 0,");
    assert.equal(integrity.initialCheck, true);
    assert.equal(integrity.compactHashCheckMs, 0);
    assert.deepEqual(warnings, []);
    assert.equal(read("AllBeta=true").integrity.initialCheck, false);
  });

  it("with unknown names are rejected with a suggestion", () => {
    assert.throws(() => read("InitalCorruptCheck=true"), /did you mean InitialCorruptCheck\?$/);
    assert.throws(() => read("CompactHashCheck=yes"), /must be written CompactHashCheck=true/);
  });
});

it("a carriage return at the end of a variable is named", () => {
  assert.throws(() => loadConfig([], { ETCD_ELECTION_TIMEOUT: "2000\r" }), {
    message: /^--election-timeout=2000 ends with a carriage return/,
  });
  const { warnings } = loadConfig([], { QUORATE_DATA_DIR: "data\r" });
  assert.match(warnings.join(), /--data-dir ends with a carriage return/);
});
