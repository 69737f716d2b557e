/** The TLS flags: what they mean together, and one-line errors for contradictions. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { buildConfig, loadConfig, type Config } from "../../../../../node/base/config/config.ts";
import { readSettings } from "../../../../../node/base/config/sources.ts";
import { QuorateError } from "../../../../../src/base/errors.ts";

const LISTEN = ["--listen-client-urls=https://h:1", "--advertise-client-urls=https://h:1"];
const PAIR = ["--cert-file=c", "--key-file=k"];
const PEER = ["--listen-peer-urls=https://h:2", "--initial-advertise-peer-urls=https://h:2"];
const PEER_PAIR = ["--peer-cert-file=c", "--peer-key-file=k"];

function config(...args: readonly string[]): Config {
  return loadConfig(args, {});
}

describe("the TLS flags", () => {
  it("are off by default", () => {
    const { clientTls, peerTls } = config();
    for (const side of [clientTls, peerTls]) {
      assert.equal(side.pair, null);
      assert.equal(side.clientsMustProve, false);
      assert.equal(side.selfSigned, null);
    }
  });

  it("keep the flag that names each file, for error messages", () => {
    const { clientTls } = config(...LISTEN, ...PAIR, "--trusted-ca-file=a", "--client-crl-file=l");
    assert.deepEqual(clientTls.pair, {
      certificate: { flag: "cert-file", path: "c" },
      key: { flag: "key-file", path: "k" },
    });
    assert.deepEqual(clientTls.trusted, { flag: "trusted-ca-file", path: "a" });
    assert.deepEqual(clientTls.revocations, { flag: "client-crl-file", path: "l" });
    assert.equal(clientTls.checkAddress, false);
  });

  it("require client certificates if there is a trusted CA, as in etcd", () => {
    assert.ok(config(...LISTEN, ...PAIR, "--trusted-ca-file=a").clientTls.clientsMustProve);
    const { peerTls } = config(...PEER, ...PEER_PAIR, "--peer-trusted-ca-file=a");
    assert.ok(peerTls.clientsMustProve);
    assert.ok(peerTls.checkAddress);
    const trusting = ["--peer-trusted-ca-file=a", "--peer-skip-client-san-verification"];
    assert.ok(!config(...PEER, ...PEER_PAIR, ...trusting).peerTls.checkAddress);
  });

  it("translate Go's cipher suites to OpenSSL's, and always include those of TLS 1.3", () => {
    const { clientTls, peerTls } = config(
      "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305",
    );
    const first = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
    assert.deepEqual(clientTls.protocol, {
      ciphers: `${first}:ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-CHACHA20-POLY1305`,
      minVersion: "TLSv1.2",
      maxVersion: "TLSv1.3",
    });
    assert.deepEqual(peerTls.protocol, clientTls.protocol);
    const newest = config("--tls-min-version=TLS1.3").peerTls.protocol;
    assert.deepEqual([newest.minVersion, newest.maxVersion], ["TLSv1.3", "TLSv1.3"]);
    const oldest = config("--tls-max-version=TLS1.2").peerTls.protocol;
    assert.deepEqual([oldest.minVersion, oldest.maxVersion], ["TLSv1.2", "TLSv1.2"]);
  });

  it("accept strong cipher suites, and weak ones with a warning", () => {
    const strong = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";
    assert.deepEqual(config(`--cipher-suites=${strong}`).warnings, []);
    const { warnings } = config(`--cipher-suites=${strong},TLS_RSA_WITH_AES_128_CBC_SHA`);
    assert.deepEqual(warnings, ["--cipher-suites: TLS_RSA_WITH_AES_128_CBC_SHA is weak"]);
  });

  it("may come from the sections of etcd's configuration file", () => {
    const yaml = `
listen-client-urls: https://h:1
advertise-client-urls: https://h:1
listen-peer-urls: https://h:2
client-transport-security:
  cert-file: c
  key-file: k
  client-cert-auth: true
  trusted-ca-file: a
  allowed-hostname: [one, two]
peer-transport-security:
  cert-file: pc
  key-file: pk
  trusted-ca-file: pa
  allowed-cn: [three]
  skip-client-san-verification: true
`;
    const read = readSettings({ args: ["--config-file=f"], environment: {}, readFile: () => yaml });
    const { clientTls, peerTls } = buildConfig(read);
    assert.equal(clientTls.pair?.certificate.path, "c");
    assert.deepEqual(clientTls.allowedHosts, ["one", "two"]);
    assert.equal(peerTls.pair?.key.path, "pk");
    assert.deepEqual(peerTls.allowedNames, ["three"]);
    assert.equal(peerTls.checkAddress, false);
  });

  it("warn about URLs without TLS despite a certificate", () => {
    const mixed = [
      "--listen-client-urls=https://h:1,http://h:2",
      "--advertise-client-urls=https://h:1",
    ];
    assert.deepEqual(config(...mixed, ...PAIR).warnings, [
      "http://h:2: served without TLS, although --cert-file is given",
    ]);
    assert.deepEqual(config(...LISTEN, ...PAIR, "--auto-tls").warnings, [
      "--auto-tls is ignored: --cert-file is given",
    ]);
  });

  it("allow plaintext on URLs with TLS, separately for clients and peers, with a warning", () => {
    assert.equal(config(...LISTEN, ...PAIR).clientTls.allowPlaintext, false);
    const both = ["--listen-metrics-urls=https://h:3,http://h:4", "--trusted-ca-file=a"];
    const of = config(...LISTEN, ...PAIR, ...both, "--client-allow-plaintext");
    assert.deepEqual([of.clientTls.allowPlaintext, of.peerTls.allowPlaintext], [true, false]);
    assert.deepEqual(of.warnings, [
      "http://h:4: served without TLS, although --cert-file is given",
      "--client-allow-plaintext: https://h:1, https://h:3 served without TLS as well, and then without a client certificate",
    ]);
    const peers = config(...PEER, ...PEER_PAIR, "--peer-allow-plaintext");
    assert.deepEqual([peers.clientTls.allowPlaintext, peers.peerTls.allowPlaintext], [false, true]);
    assert.deepEqual(peers.warnings, [
      "--peer-allow-plaintext: https://h:2 served without TLS as well",
    ]);
    assert.ok(config(...PEER, "--peer-auto-tls", "--peer-allow-plaintext").peerTls.allowPlaintext);
  });

  it("also allow plaintext from the environment and from the sections of a file", () => {
    const environment = {
      QUORATE_CLIENT_ALLOW_PLAINTEXT: "true",
      ETCD_LISTEN_CLIENT_URLS: "https://h:1",
      ETCD_ADVERTISE_CLIENT_URLS: "http://h:1",
      ETCD_CERT_FILE: "c",
      ETCD_KEY_FILE: "k",
    };
    const of = buildConfig(readSettings({ args: [], environment, readFile: () => "" }));
    assert.ok(of.clientTls.allowPlaintext);
    assert.deepEqual(of.advertiseClientUrls, ["http://h:1"]);
    const side = "\n  cert-file: c\n  key-file: k\n  allow-plaintext: true\n";
    const yaml = `
listen-client-urls: https://h:1
advertise-client-urls: https://h:1
listen-peer-urls: https://h:2
client-transport-security:${side}
peer-transport-security:${side}`;
    const args = ["--config-file=f"];
    const file = buildConfig(readSettings({ args, environment: {}, readFile: () => yaml }));
    assert.deepEqual([file.clientTls.allowPlaintext, file.peerTls.allowPlaintext], [true, true]);
  });

  it("create self-signed certificates for the hosts of the listen URLs", () => {
    const { peerTls } = config(...PEER, "--peer-auto-tls", "--self-signed-cert-validity=3");
    assert.deepEqual(peerTls.selfSigned, { hosts: ["h"], years: 3 });
  });

  const ignored: readonly [readonly string[], RegExp][] = [
    [["--cert-file=c"], /^--cert-file is ignored without --key-file$/],
    [["--peer-client-key-file=k"], /is ignored without --peer-client-cert-file$/],
    [["--peer-client-cert-auth"], /has no effect, since no URL of --listen-peer-urls uses TLS/],
    [[...PEER, ...PEER_PAIR, "--peer-crl-file=l"], /no effect .*: add --peer-trusted-ca-file$/],
    [["--cipher-suites=TLS_RSA_WITH_RC4_128_SHA"], /is no longer supported, and is left out$/],
  ];
  for (const [args, expected] of ignored) {
    it(`are ignored as in etcd, with a warning: ${args.join(" ")}`, () => {
      const { warnings, clientTls, peerTls } = config(...args);
      assert.equal(warnings.length, 1, warnings.join());
      assert.match(warnings.join(), expected);
      for (const { trusted, revocations, allowedNames, protocol } of [clientTls, peerTls]) {
        assert.deepEqual([trusted, revocations, allowedNames], [null, null, []]);
        assert.doesNotMatch(protocol.ciphers, /RC4/);
      }
    });
  }

  const open: readonly [readonly string[], RegExp][] = [
    [["--client-cert-auth"], /has no effect, since no URL of --listen-client-urls uses TLS/],
    [[...PAIR, "--trusted-ca-file=a", "--client-cert-auth"], /has no effect, since no URL/],
    [["--listen-peer-urls=http://0.0.0.0:2", "--peer-client-cert-auth"], /of --listen-peer-urls/],
    [
      ["--listen-peer-urls=http://0.0.0.0:2", "--peer-trusted-ca-file=a"],
      /--peer-trusted-ca-file has no/,
    ],
    [
      [...PAIR, "--trusted-ca-file=a", "--client-cert-allowed-cn=x"],
      /--client-cert-allowed-cn has no/,
    ],
    [[...LISTEN, ...PAIR, "--client-cert-auth"], /every public CA: add --trusted-ca-file$/],
    [[...PEER, ...PEER_PAIR, "--peer-client-cert-auth"], /public CA: add --peer-trusted-ca-file$/],
    [[...PEER, ...PEER_PAIR, "--peer-cert-allowed-cn=x"], /add --peer-trusted-ca-file$/],
    [[...PEER, "--peer-auto-tls", "--peer-trusted-ca-file=a"], /so no certificate is checked/],
    [[...LISTEN, "--auto-tls", "--client-cert-auth"], /so no certificate is checked/],
  ];
  for (const [args, expected] of open) {
    it(`that leave a member open stop it, except under etcd's name: ${args.join(" ")}`, () => {
      assert.throws(() => config(...args), expected);
      const settings = readSettings({ args, environment: {}, readFile: () => "" });
      assert.match(buildConfig(settings, null, "etcd").warnings.at(-1) ?? "", expected);
    });
  }

  it("may trust the public CAs for certain names", () => {
    for (const names of ["cn", "hostname"].map((kind) => `--client-cert-allowed-${kind}=a.example`))
      assert.deepEqual(config(...LISTEN, ...PAIR, "--client-cert-auth", names).warnings, []);
  });

  const wrong: readonly [readonly string[], RegExp][] = [
    [[...LISTEN, "--cert-file=c"], /--cert-file needs --key-file: add it/],
    [[...LISTEN, "--key-file=k"], /--key-file needs --cert-file: add it/],
    [
      [...PEER_PAIR, "--peer-client-cert-file=c"],
      /--peer-client-cert-file needs --peer-client-key-file/,
    ],
    [LISTEN, /--listen-client-urls: https:\/\/h:1 needs --cert-file and --key-file/],
    [
      ["--listen-metrics-urls=https://h:3"],
      /--listen-metrics-urls: https:\/\/h:3 needs --cert-file/,
    ],
    [["--listen-client-http-urls=unixs://s"], /--listen-client-http-urls: unixs:\/\/s needs/],
    [PEER, /--listen-peer-urls: https:\/\/h:2 needs --peer-cert-file/],
    [["--client-allow-plaintext"], /no URL of --listen-client-urls uses it: write https:\/\/, or/],
    [
      [...LISTEN, ...PAIR, "--peer-allow-plaintext"],
      /--peer-allow-plaintext needs URLs with TLS, but no URL of --listen-peer-urls uses it/,
    ],
    [[...PEER, "--peer-allow-plaintext"], /needs --peer-cert-file and --peer-key-file: add them/],
    [
      [
        ...LISTEN,
        ...PAIR,
        "--trusted-ca-file=a",
        "--client-cert-allowed-cn=x",
        "--client-cert-allowed-hostname=y",
      ],
      /are mutually exclusive: remove one/,
    ],
    [[...LISTEN, "--auto-tls", "--self-signed-cert-validity=0"], /must be at least 1/],
    [["--cipher-suites=NONE"], /--cipher-suites: 'NONE' is not a known cipher suite/],
    [
      ["--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "--tls-min-version=TLS1.3"],
      /--cipher-suites cannot be configured when only TLS1.3 is enabled/,
    ],
    [["--cipher-suites=constructor"], /'constructor' is not a known cipher suite/],
    [["--tls-min-version=constructor"], /constructor must be TLS1.2 or TLS1.3/],
    [["--tls-min-version=TLS1.1"], /--tls-min-version=TLS1.1 must be TLS1.2 or TLS1.3/],
    [["--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"], /is above --tls-max-version=TLS1.2/],
    [["--listen-peer-urls=unix://s"], /must start with http:\/\/ or https:\/\//],
    [["--listen-metrics-urls=unix://"], /must name the path of a socket|is not a URL/],
  ];
  for (const [args, expected] of wrong) {
    it(`are rejected in one line: ${args.join(" ")}`, () => {
      assert.throws(
        () => config(...args),
        (error: unknown) => {
          assert.ok(error instanceof QuorateError);
          assert.equal(error.code, "configuration");
          assert.match(error.message, expected);
          assert.doesNotMatch(error.message, /\n/);
          return true;
        },
      );
    });
  }
});
