/** DNS and TLS. The test must have a network and mounts of its own, in which only 127.0.0.1 is asked for names. */
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { fileURLToPath } from "node:url";
import { issue, Pki } from "../tls.ts";
import { Running, until } from "../tools.ts";
import { plain, prepare, type Series, series, type Setting, WAIT_MS } from "./scene.ts";

const NAME_SERVER = fileURLToPath(new URL("../name-server.ts", import.meta.url));

const withNames: Setting<null> = async (parent, body) => {
  const scene = await prepare(parent, {});
  await scene.cluster.use(() => body(scene, null));
};

export const NAMES: Series = series("names", withNames, [
  {
    title: "DNS is silent when the members start",
    async stage(scene) {
      const { members } = scene.cluster;
      const serve = async (names: readonly string[]): Promise<Running> => {
        const server = new Running([process.execPath, NAME_SERVER, ...names], {
          timeoutMs: 5 * WAIT_MS,
        });
        scene.cleanup.defer(() => void server.child.kill("SIGKILL"));
        await until("the name server listens", WAIT_MS, () => server.stdout.includes("ready"));
        return server;
      };
      const silent = await serve([]);
      const urls = members.map(({ name, peerUrl }) => peerUrl.replace("127.0.0.1", `${name}.test`));
      const initial = `--initial-cluster=${urls.map((url, at) => `m${at}=${url}`).join()}`;
      for (const [at, member] of members.entries())
        await scene.start(member, initial, `--initial-advertise-peer-urls=${urls[at]}`);
      const follow = async (): Promise<void> => {
        silent.child.kill("SIGKILL");
        await silent.finished;
        await serve(members.map(({ name }) => `${name}.test=0`));
      };
      const said = {
        cause: /between m0, m1, and m2 has been cut .*DNS did not answer/s,
        remedy: /Check the DNS servers/,
      };
      return { kind: "partition", member: null, ...said, follow };
    },
  },
]);

const withTls: Setting<Pki> = (parent, body) => {
  const tls = new Pki(join(parent, "pki"));
  return plain({ tls })(parent, (scene) => body(scene, tls));
};

export const CERTIFICATES: Series = series("certificates", withTls, [
  {
    title: "a certificate expires in three days",
    alerts: ["CertificateExpires"],
    stage(_scene, pki) {
      const notAfter = new Date(Date.now() + 3 * 86_400_000);
      const order = {
        commonName: "server",
        names: ["127.0.0.1"],
        uses: ["server"],
        notAfter,
      } as const;
      pki.write("server", issue(pki.authority, order));
      const said = { cause: /--cert-file of m\d expires in 3 days/, remedy: /Replace the file/ };
      return {
        kind: "certificate",
        member: /^m\d$/,
        ...said,
        follow: () => pki.write("server", pki.server),
      };
    },
  },
  {
    title: "a new certificate does not match its key",
    alerts: ["CertificatesNotReloaded"],
    stage(_scene, pki) {
      pki.replace("peer.key", pki.client.key);
      const said = {
        cause: /cannot load its changed TLS files for peers/,
        remedy: /Correct the file/,
      };
      return {
        kind: "certificate",
        member: /^m\d$/,
        ...said,
        follow: () => pki.write("peer", pki.peer),
      };
    },
  },
  {
    title: "the certificate of an application has expired",
    stage(scene, pki) {
      const notAfter = new Date(Date.now() - 60_000);
      const own = issue(pki.authority, { commonName: "billing", uses: ["client"], notAfter });
      const tls = { ca: pki.trusted, cert: own.certificate, key: own.key };
      const port = Number(new URL(scene.cluster.member(0).clientUrl).port);
      const attempt = () => once(connectTls(port, "127.0.0.1", tls).resume(), "close");
      const said = {
        cause: /client at 127\.0\.0\.1 is locked out .* 'CN=billing' expired/,
        remedy: /Give it a valid certificate, or stop it/,
      };
      const follow = scene.repeat(1, attempt, 1_000);
      return { kind: "rejectedConnections", member: null, ...said, follow };
    },
  },
  {
    title: "a client keeps connecting without TLS",
    stage(scene) {
      const port = Number(new URL(scene.cluster.member(1).clientUrl).port);
      const attempt = () =>
        once(connect(port, "127.0.0.1").end("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").resume(), "close");
      // An earlier incident of the same host at m0 may be part of the finding.
      const said = { cause: /its TLS handshake fails: .* to (m0 and )?m1/, remedy: /uses https/ };
      return {
        kind: "rejectedConnections",
        member: null,
        ...said,
        follow: scene.repeat(1, attempt, 30),
      };
    },
  },
  {
    title: "a member has a peer certificate of another CA",
    async stage(scene) {
      const member = scene.cluster.member(2);
      const other = new Pki(join(scene.cluster.folder, "other"));
      await scene.start(member, ...other.flags.filter((flag) => flag.startsWith("--peer-")));
      const said = {
        cause: /m2 has been cut off from m0 and m1 .*m0 to m2: .* not a trusted CA/s,
        remedy: /Replace a certificate that is rejected/,
      };
      return { kind: "partition", member: "m2", ...said, follow: () => scene.start(member) };
    },
  },
]);
