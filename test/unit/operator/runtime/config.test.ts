import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type OperatorConfig,
  clusterDomainOf,
  helpText,
  readConfig,
  readCredentialFlags,
  repositoryOf,
  ownTag,
} from "../../../../operator/runtime/config.ts";

function config(
  args: readonly string[] = [],
  env: Record<string, string> = {},
  resolvConf = "",
): OperatorConfig {
  return readConfig(args, { env, resolvConf, namespace: null });
}

describe("the operator's configuration", () => {
  it("has a default for every setting", () => {
    const { instance, ...rest } = config();
    assert.ok(instance.length > 0);
    assert.deepEqual(rest, {
      namespaces: null,
      namespace: "default",
      election: {
        namespace: "default",
        name: "quorate-operator",
        times: { leaseMs: 15_000, renewDeadlineMs: 10_000, retryMs: 2_000 },
      },
      metrics: { host: null, port: 8080 },
      logLevel: "info",
      workers: 4,
      operatorImage: null,
      repository: "ghcr.io/quorate/quorate",
      pullsDefaultImage: false,
      clusterDomain: "cluster.local",
      kubeconfig: null,
      context: null,
    });
  });

  it("uses the environment variables of the pod", () => {
    const env = {
      POD_NAME: "operator-1",
      POD_NAMESPACE: "ops",
      OPERATOR_IMAGE: "registry:5000/q/quorate:1.2@sha256:ab",
    };
    const { instance, namespace, election, operatorImage, repository } = config([], env);
    assert.deepEqual(
      { instance, namespace, at: election?.namespace, operatorImage, repository },
      {
        instance: "operator-1",
        namespace: "ops",
        at: "ops",
        operatorImage: "registry:5000/q/quorate:1.2@sha256:ab",
        repository: "registry:5000/q/quorate",
      },
    );
  });

  it("prefers a flag to its environment variable, and that to the default", () => {
    const env = { QUORATE_OPERATOR_WORKERS: "7", QUORATE_OPERATOR_WATCH_NAMESPACES: "a, b," };
    assert.equal(config([], env).workers, 7);
    assert.equal(config(["--workers=9"], env).workers, 9);
    assert.deepEqual(config([], env).namespaces, ["a", "b"]);
    assert.deepEqual(config(["--watch-namespaces=c"], env).namespaces, ["c"]);
    assert.deepEqual(readCredentialFlags(["--kubeconfig=/k"], {}), { kubeconfig: "/k" });
  });

  it("has no lease without leader election", () => {
    assert.equal(config(["--leader-elect=false"]).election, null);
    assert.equal(config(["--leader-elect", "false"]).election, null);
  });

  it("takes Go's durations, and --leader-elect without a value", () => {
    const args = ["--leader-election-lease-duration=1h", "--leader-election-renew-deadline=1m30s"];
    const { times } = config(["--leader-elect", ...args]).election ?? {};
    assert.deepEqual(times, { leaseMs: 3_600_000, renewDeadlineMs: 90_000, retryMs: 2000 });
  });

  it("rejects invalid flags, and names them", () => {
    const refused: readonly (readonly [string, RegExp])[] = [
      ["--workers=0", /^--workers=0 must be at least 1$/],
      ["--workers=two", /^--workers=two must be a whole number$/],
      ["--metrics-port=70000", /^--metrics-port=70000 must be at most 65535$/],
      ["--log-level=loud", /^--log-level=loud must be one of: /],
      ["--leader-elect=perhaps", /^--leader-elect=perhaps must be true or false$/],
      ["--leader-election-retry-period=2", /^--leader-election-retry-period=2 must be a duration/],
      ["--leader-election-lease-duration=5s", /must be longer than the renew deadline/],
      ["--wrokers=1", /unknown flag --wrokers: did you mean --workers\?/],
      ["stray", /'stray' is not a flag/],
    ];
    for (const [arg, text] of refused) {
      assert.throws(() => config([arg]), { code: "configuration", message: text }, arg);
    }
  });

  it("finds the cluster's domain where the kubelet writes it", () => {
    const kubelet =
      "nameserver 10.96.0.10\nsearch ops.svc.corp.example svc.corp.example corp.example lan\noptions ndots:5\n";
    assert.equal(clusterDomainOf(kubelet), "corp.example");
    assert.equal(clusterDomainOf("search lan\nnameserver 1.1.1.1\n"), null);
    assert.equal(config([], {}, kubelet).clusterDomain, "corp.example");
    assert.equal(config(["--cluster-domain=k8s.local"], {}, kubelet).clusterDomain, "k8s.local");
  });

  it("takes the repository from an image name without tag and digest", () => {
    assert.equal(repositoryOf("quorate"), "quorate");
    assert.equal(repositoryOf("quorate:1"), "quorate");
    assert.equal(repositoryOf("localhost:5000/quorate"), "localhost:5000/quorate");
    assert.equal(repositoryOf("localhost:5000/quorate:1.0@sha256:00"), "localhost:5000/quorate");
  });

  it("has a help text with every flag", () => {
    assert.match(helpText(), /--watch-namespaces .*\n(.*\n)*.*--log-level .*\(default: info\)\n$/);
  });
});

it("members get the operator's tag if it names a build of its version in their repository", () => {
  const tagOf = (image: string, ...args: string[]): string =>
    ownTag(
      readConfig(args, { env: { OPERATOR_IMAGE: image }, resolvConf: "", namespace: null }),
      "1.4.2",
    );
  assert.equal(tagOf("host:5000/quorate:1.4.2-0a1b2c3d"), "1.4.2-0a1b2c3d");
  assert.equal(tagOf("host:5000/quorate:1.4.2-0a1b2c3d", "--image-repository=other"), "1.4.2");
  assert.equal(tagOf("host:5000/quorate:latest"), "1.4.2");
  assert.equal(tagOf("host:5000/quorate@sha256:abc"), "1.4.2");
});
