import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { defaultDataDir } from "../../../../../node/base/config/default-data-dir.ts";
import { readSettings, type Settings } from "../../../../../node/base/config/sources.ts";
import type { Program } from "../../../../../node/base/runtime/program.ts";

/** Variables and flags as in a shell, and the text of a configuration file. */
type Case = readonly [line: string, file?: string];

function read([line, file]: Case): Settings {
  const words = line.split(" ").filter((word) => word !== "");
  const args = words.filter((word) => word.startsWith("-"));
  const variables = words.filter((word) => !args.includes(word));
  const environment = Object.fromEntries(variables.map((word) => word.split("=")));
  if (file !== undefined) args.push("--config-file=f");
  return readSettings({ args, environment, readFile: () => file ?? "" });
}

const UNPROTECTED: readonly (readonly [Case, RegExp])[] = [
  [["ETCD_ROOT_PASSWORD=secret"], /ETCD_ROOT_PASSWORD .*'etcdctl auth enable'/],
  [["ETCD_ROOT_PASSWORD=secret ALLOW_NONE_AUTHENTICATION=yes"], /ETCD_ROOT_PASSWORD/],
  [["ETCD_ROOT_PASSWORD=false"], /ETCD_ROOT_PASSWORD/],
  [["ETCD_ROOT_PASSWORD_FILE=/run/p"], /ETCD_ROOT_PASSWORD_FILE/],
  [["ETCD_ROOT_PASSWORD=secret", "name: a"], /ETCD_ROOT_PASSWORD/],
  [["ALLOW_NONE_AUTHENTICATION=no"], /ALLOW_NONE_AUTHENTICATION asks for authentication/],
  [["ETCD_AUTH_ENABLED=true"], /ETCD_AUTH_ENABLED asks for authentication/],
  [["ETCD_ENABLE_TLS=yes"], /ETCD_ENABLE_TLS .*set --cert-file/],
  [["ETCD_CFG_CLIENT_CERT_AUTH=true"], /set --client-cert-auth /],
  [["ETCD_CFG_PEER_CERT_FILE=c"], /set --peer-cert-file /],
  [["ETCD_CFG_CA_FILE=c"], /set --trusted-ca-file /],
  [["ETCD_CLIENT_CERT_AUTH_FILE=/run/a"], /set --client-cert-auth /],
  [["ETCD_PEER_CA_FILE=c"], /set --peer-trusted-ca-file /],
  [["ETCD_TRUSTED_CA=c"], /set --trusted-ca-file /],
  [["ETCD_CLIENT_CERT_AUHT=true"], /set --client-cert-auth /],
  [["ETCD_CERT_FIEL=c"], /set --cert-file /],
  [["ETCD_KEYFILE=c"], /set --key-file /],
  [["ETCD_CLIENT_CERT=c"], /ETCD_CLIENT_CERT .*set --cert-file /],
  [["ETCD_CIPHER_SUITE=a --cipher-suites=a,b"], /set --cipher-suites /],
  [["--client-cert-auth", "name: a"], /--client-cert-auth .*f is the only source/],
  [
    ["ETCD_TLS_MIN_VERSION=TLS1.3", "tls-min-version: TLS1.2"],
    /ETCD_TLS_MIN_VERSION .*only source/,
  ],
  [["", "peer-transport-security:\n  ca-file: c"], /line 2 of f: .*--peer-trusted-ca-file/],
];

const HARMLESS: readonly Case[] = [
  ["ETCD_ROOT_PASSWORD= ALLOW_NONE_AUTHENTICATION=yes ETCD_EXTRA_AUTH_FLAGS=--debug"],
  ["ALLOW_NONE_AUTHENTICATION=TRUE ETCD_AUTH_ENABLED=false ETCD_CFG_AUTO_TLS=false"],
  ["ETCD_PORT=tcp://10.0.0.1:2379 ETCD_SERVICE_HOST=10.0.0.1 ETCD_SERVICE_PORT_TLS=2379"],
  ["ETCD_PEER_CERT_PORT=tcp://10.0.0.1:1 ETCD_ROOT_PASSWORD_PORT_80_TCP_ADDR=10.0.0.1"],
  ["ETCD_CONF_FILE=f ETCD_LOG_FILE=f ETCD_ENV_FILE=f ETCD_SSL_DIR=d ETCD_CFG_NAME=a"],
  ["ETCDCTL_CERT=c ETCDCTL_PASSWORD=p ETCD_USER=u ETCD_PASSWORD=p ETCD_CACERT=c"],
  ['ALLOW_NONE_AUTHENTICATION="yes"'],
  ["ETCD_CORES=4 ETCD_KEY_SIZE=2048 ETCD_AUTO_TTL=1"],
  ["ETCD_CERT_FILE=c ETCD_KEY_FILE=k ETCD_CLIENT_CERT=probe ETCD_CLIENT_KEY=probe"],
  ["ETCD_CERT_FILE=c ETCD_CERT=other ETCD_ENABLE_TLS=true"],
  ["ETCD_CA_FILE=c ETCD_CFG_CLIENT_CERT_AUTH=true --trusted-ca-file=c"],
  ["ETCD_CLIENT_CERT_AUTH=false ETCD_CORS=* --name=b --auto-tls=false", "name: a"],
  ["ETCD_CORS=https://app.example", "name: a"],
  ["ETCD_CERT_FILE=c", "client-transport-security:\n  cert-file: c\n  ca-file:"],
];

describe("a setting that asks for security and is not read", () => {
  it("stops the start, with an error that shows no password", () => {
    for (const [given, message] of UNPROTECTED) {
      assert.throws(() => read(given), message, given[0]);
      assert.throws(
        () => read(given),
        (error) => !String(error).includes("secret"),
      );
    }
  });

  it("is not seen in harmless values, in variables of Services and clients, or in what is set otherwise", () => {
    for (const given of HARMLESS) assert.doesNotThrow(() => read(given), given[0]);
  });
});

it("the default data directory under etcd's names is where etcd's data would be", () => {
  const of = (program: Program, ...paths: string[]): string =>
    defaultDataDir("a", program, (path) => paths.includes(path));
  assert.equal(of("quorate", "a.etcd", "/bitnami/etcd"), "a.quorate");
  assert.equal(of("etcd"), "a.etcd");
  assert.equal(of("etcd", "a.quorate", "a.etcd"), "a.quorate");
  assert.equal(of("etcd", "/bitnami/etcd"), "/bitnami/etcd/data");
  assert.equal(of("etcd", "/bitnami/etcd", "a.etcd"), "a.etcd");
  assert.equal(of("etcdutl", "/bitnami/etcd"), "a.etcd");
});
