/** Every credential that the operator issues or accepts, against every port of a real member with the operator's flags. */
import assert from "node:assert/strict";
import { connect } from "node:http2";
import { request } from "node:https";
import { it } from "node:test";
import { QUORATE_USER } from "../../operator/kube/resources.ts";
import { REVOKE_ANNOTATION } from "../../operator/users/secret.ts";
import { Peer } from "../../src/api/gen/methods.ts";
import { Client } from "../../src/client/client.ts";
import { CertificateAuthority } from "../../src/x509/authority.ts";
import { Company, NAMES } from "../model/operator/company.ts";
import { at } from "../model/operator/problems.ts";
import { Sandbox } from "../model/operator/sandbox.ts";
import { MINUTE } from "../model/operator/settled.ts";
import { OperatedMember, type Texts, textsOf } from "../model/operator/operated-member.ts";

const DAY = 86_400_000;
const VALID = {
  notBefore: new Date(Date.now() - 30 * DAY),
  notAfter: new Date(Date.now() + 300 * DAY),
};
const KEY = "web/key";

/** Signs certificates with a CA, and returns each as the content of a Secret. */
function signer(
  ca: CertificateAuthority,
): (commonName: string | null, names?: readonly string[]) => Texts {
  return (commonName, names = []) => {
    const { certificate, key } = ca.issue({
      commonName,
      names,
      uses: ["server", "client"],
      ...VALID,
    });
    return { "tls.crt": certificate, "tls.key": key, "ca.crt": ca.certificate };
  };
}
const [company, peers, apps] = ["company", "peers", "apps"].map((name) =>
  signer(CertificateAuthority.create(name, VALID)),
);
const supplied = (name: string) => ({ issuer: { secretRef: { name } } });

/** The ways to run a cluster, which are the columns of `EXPECTED`. */
const SETUPS = {
  "the operator's CAs": {},
  "the operator's CAs, and a port for HTTP": {},
  "supplied CAs without trustedCAs": { client: supplied("company"), peer: supplied("peers") },
  "supplied CAs with trustedCAs": {
    client: { ...supplied("company"), trustedCAs: [{ secretRef: { name: "apps" } }] },
    peer: supplied("peers"),
  },
  "one supplied CA for both ports": {
    client: supplied("company"),
    peer: supplied("company"),
  },
  "no client certificates": { client: { mode: "Server" } },
  "an issuer that is in trustedCAs": {
    client: { ...supplied("company"), trustedCAs: [{ issuer: {} }] },
  },
};

/**
 * What each credential gets, as three letters for gRPC, the HTTP API, and the peer port:
 * R is root, U is the user web, C connects but cannot read, P is a peer, and - cannot connect.
 */
const EXPECTED = `
  nothing                       --- --- --- --- --- CC- ---
  operator                      RC- RC- RC- RC- RC- CC- RC-
  shared                        CC- CC- CC- CC- CC- CC- CC-
  shared with root's password   RR- RR- RR- RR- RR- RR- RR-
  user with a certificate       UC- UC- UC- UC- UC- CC- UC-
  user with a password          UU- UU- UU- UU- UU- UU- UU-
  deleted user, name used again --- --- --- --- --- CC- ---
  leaked user                   --- --- --- --- --- CC- ---
  member, for clients           CC- CC- --- --- --P CC- CC-
  member, for peers             --P --P --P --P --P CCP --P
  cluster's CA, for the members CC- CC- CC- CC- CC- CC- CC-
  company's CA, for root        --- --- --- --- --- CC- RC-
  company's CA, for the members --- --- --- --- --P CC- CC-
  peers' CA, for another host   --- --- --- --- --- CC- ---
  apps' CA, for root            --- --- --- RC- --- CC- ---`;

async function credentialsOf(
  sandbox: Sandbox,
  member: OperatedMember,
): Promise<Record<string, Texts>> {
  const permissions = [{ prefix: "web/" }];
  const shared = textsOf(sandbox, "kv-client-tls");
  const { "tls.crt": ca = "", "tls.key": key = "" } = textsOf(sandbox, "kv-ca");
  const deleted = await member.createUser("web", { permissions });
  sandbox.api.store.delete(QUORATE_USER, at("web"));
  await member.reconcile("web");
  const leaked = await member.createUser("web", { permissions });
  sandbox.api.store.mergePatch(
    QUORATE_USER,
    at("web"),
    { metadata: { annotations: { [REVOKE_ANNOTATION]: "1" } } },
    "person",
  );
  return {
    nothing: {},
    operator: textsOf(sandbox, "kv-operator-tls"),
    shared,
    "shared with root's password": { ...shared, username: "root", password: "word" },
    "user with a certificate": await member.reconcile("web"),
    "user with a password": await member.createUser("shop", {
      permissions,
      credential: "Password",
    }),
    "deleted user, name used again": deleted,
    "leaked user": leaked,
    "member, for clients": textsOf(sandbox, "kv-server-tls"),
    "member, for peers": textsOf(sandbox, "kv-peer-tls"),
    "cluster's CA, for the members": signer(new CertificateAuthority(ca, key))(null, NAMES),
    "company's CA, for root": company("root"),
    "company's CA, for the members": company(null, NAMES),
    "peers' CA, for another host": peers("root", ["shop.example.com"]),
    "apps' CA, for root": apps("root"),
  };
}

const pairOf = (texts: Texts) =>
  "tls.crt" in texts ? { cert: texts["tls.crt"], key: texts["tls.key"] } : {};
const works = (call: Promise<unknown>): Promise<boolean> =>
  call.then(
    () => true,
    () => false,
  );

/** Resolves to the status and the body, or to null if the member drops the connection. */
function post(
  url: string,
  texts: Texts,
  body: object,
  token?: string,
): Promise<[number, string] | null> {
  // Only the member's decision counts here, so its own certificate is not checked.
  const options = {
    method: "POST",
    agent: false,
    rejectUnauthorized: false,
    headers: token ? { authorization: token } : {},
  };
  return new Promise((resolve) => {
    request(url, { ...options, ...pairOf(texts) }, (response) => {
      response.toArray().then(
        (parts) => resolve([response.statusCode ?? 0, parts.join("")]),
        () => resolve(null),
      );
    })
      .on("error", () => resolve(null))
      .end(JSON.stringify(body));
  });
}

async function overHttp(url: string, texts: Texts): Promise<string> {
  const { username: name, password } = texts;
  const login =
    password === undefined
      ? null
      : await post(`${url}/v3/auth/authenticate`, texts, { name, password });
  const { token } = JSON.parse(login?.[1] ?? "{}");
  const read = await post(`${url}/v3/kv/range`, texts, { key: btoa(KEY) }, token);
  if (read === null) return "-";
  if (read[0] !== 200) return "C";
  return (await post(`${url}/v3/auth/user/list`, texts, {}, token))?.[0] === 200 ? "R" : "U";
}

/** Resolves to the gRPC status of a call, or to null if the member drops the connection. */
function statusOf(url: string, texts: Texts, path: string): Promise<unknown> {
  const link = connect(url, { rejectUnauthorized: false, ...pairOf(texts) }).on("error", () => {});
  const call = link.request({
    ":method": "POST",
    ":path": path,
    "content-type": "application/grpc",
    te: "trailers",
  });
  let status: unknown = null;
  for (const event of ["response", "trailers"])
    call.on(event, (headers) => (status = headers["grpc-status"] ?? status));
  call
    .on("error", () => {})
    .resume()
    .end(Buffer.alloc(5));
  return new Promise((resolve) => call.on("close", () => resolve(status))).finally(() =>
    link.destroy(),
  );
}

async function overGrpc(url: string, texts: Texts, ca: string): Promise<string> {
  if ((await statusOf(url, texts, "/etcdserverpb.Auth/AuthStatus")) === null) return "-";
  const { username: name = "", password } = texts;
  await using client = new Client({
    endpoints: [url],
    tls: { ca, serverName: "kv-client.data.svc", ...pairOf(texts) },
    ...(password === undefined ? {} : { user: { name, password } }),
  });
  if (await works(client.auth.users())) return "R";
  return (await works(client.kv.get(KEY))) ? "U" : "C";
}

for (const [column, [name, tls]] of Object.entries(SETUPS).entries())
  it(`with ${name}, each credential gets what the table says`, async () => {
    const sandbox = new Sandbox(1);
    // A real member checks the dates of certificates.
    sandbox.time.skip(Date.now() - DAY - sandbox.time.wall());
    const secrets = {
      root: { password: "word" },
      company: company(null, NAMES),
      peers: peers(null, NAMES),
      apps: apps(null),
    };
    for (const [secret, texts] of Object.entries(secrets))
      new Company().put(sandbox, secret, texts);
    sandbox.create({
      replicas: 1,
      unsafe: { plaintext: false },
      auth: { rootSecretRef: { name: "root" } },
      tls,
    } as never);
    const stop = new AbortController();
    void sandbox.operate(sandbox.reconciler(), stop.signal);
    await sandbox.time.until("it is ready", 10 * MINUTE, () => sandbox.isSettled(1));

    await using operated = await OperatedMember.create(sandbox, name.includes("HTTP"));
    await operated.start();
    await operated.enableAuth("word");
    const credentials = await credentialsOf(sandbox, operated);
    stop.abort();
    await operated.start();

    const { clientUrl, httpUrl, peerUrl } = operated.member;
    const ca = textsOf(sandbox, "kv-client-tls")["ca.crt"] ?? "";
    const found: Record<string, string> = {};
    for (const [holder, texts] of Object.entries(credentials)) {
      const isPeer = (await statusOf(peerUrl, texts, Peer.describe.path)) !== null;
      found[holder] =
        (await overGrpc(clientUrl, texts, ca)) +
        (await overHttp(httpUrl, texts)) +
        (isPeer ? "P" : "-");
    }
    const rows = EXPECTED.trim()
      .split(/\n */)
      .map((row) => [row.slice(0, 29).trim(), row.slice(30).split(" ")[column]]);
    assert.deepEqual(found, Object.fromEntries(rows));

    // The port for probes asks for no credential, and has no keys.
    const atProbePort = await fetch(`${operated.probeUrl}/v3/kv/range`, {
      method: "POST",
      body: JSON.stringify({ key: btoa(KEY) }),
    });
    assert.equal(atProbePort.status, 404);
  });
