// @needs root
/** The logins of the backup stores, against one server that plays the login service and the bucket of each provider. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, describe, it } from "node:test";
import { setDefaultCACertificates } from "node:tls";
import { inspect } from "node:util";
import { openAzure } from "../../src/backup/azure.ts";
import { STORE_LIMITS } from "../../src/backup/bucket-store.ts";
import { openGcs } from "../../src/backup/gcs.ts";
import { openS3 } from "../../src/backup/s3.ts";
import { Pki } from "../support/tls.ts";

// The libraries look for credentials by themselves, so they get no network, no real environment, and no cloud tools.
if (process.env["HAS_OWN_NETWORK"] === undefined) {
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const words = ["env", "HAS_OWN_NETWORK=1", "unshare", "--net", ...again];
  process.execve?.("/usr/bin/env", words, process.env);
}
assert.ok(process.env["HAS_OWN_NETWORK"]);
execFileSync("ip", ["link", "set", "lo", "up"]);
const folder = mkdtempSync(join(tmpdir(), "logins-"));
after(() => rmSync(folder, { recursive: true }));
const pki = new Pki(join(folder, "tls"));
setDefaultCACertificates([readFileSync(pki.path("ca.pem"), "utf8")]);
const tokenFile = join(folder, "token");
writeFileSync(tokenFile, "SECRET-of-the-pod");
for (const name of Object.keys(process.env)) delete process.env[name];
Object.assign(process.env, { HOME: folder, PATH: folder });

const LIMITS = { ...STORE_LIMITS, attempts: 1 };
const { signal } = new AbortController();

/** Each provider has a function that opens its store at `url`, and the responses of its login service. */
const PROVIDERS = {
  Amazon: {
    open(url) {
      Object.assign(process.env, {
        AWS_ENDPOINT_URL_STS: `${url}/login`,
        AWS_ROLE_ARN: "arn:aws:iam::000000000000:role/test",
        AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile,
      });
      const place = { bucket: "backups", region: null, endpoint: url, forcePathStyle: true };
      const rest = { checksums: "WhenRequired", ca: null, credentials: null, objects: null };
      return openS3({ ...place, ...rest }, LIMITS);
    },
    grant: (token, seconds) =>
      `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><SessionToken>${token}</SessionToken><AccessKeyId>id</AccessKeyId><SecretAccessKey>key</SecretAccessKey><Expiration>${new Date(Date.now() + seconds * 1000).toISOString()}</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
    reject: (code, message) =>
      `<ErrorResponse><Error><Code>${code}</Code><Message>${message}</Message></Error></ErrorResponse>`,
  },
  Google: {
    open(url) {
      const provider = "projects/1/locations/global/workloadIdentityPools/p/providers/p";
      const credentials = { kind: "federation", provider, tokenFile, exchangeUrl: `${url}/login` };
      return openGcs({ bucket: "backups", endpoint: url, credentials }, LIMITS);
    },
    grant: grantInJson,
    reject: rejectInJson,
  },
  Microsoft: {
    isSecure: true,
    open(url) {
      const identity = { tenantId: "login", clientId: "client", tokenFile, authorityHost: url };
      const credentials = { kind: "identity", ...identity };
      return openAzure({ account: "a", container: "backups", endpoint: url, credentials }, LIMITS);
    },
    grant: grantInJson,
    reject: rejectInJson,
  },
};

function grantInJson(token, seconds) {
  return JSON.stringify({ access_token: token, token_type: "Bearer", expires_in: seconds });
}

function rejectInJson(code, message) {
  return JSON.stringify({ error: code, error_description: message });
}

/** Opens a store whose logins get the status and the body from `login`. Its empty bucket reports each token to `onUse`. */
async function open(test, provider, login, onUse = () => {}) {
  const listener = async (request, response) => {
    const received = await text(request);
    const send = (status, body) => {
      const type = body.startsWith("<") ? "text/xml" : "application/json";
      response.writeHead(status, { "content-type": type, "metadata-flavor": "Google" }).end(body);
    };
    const base = `https://${request.headers.host}/login`;
    if (request.url.includes("openid-configuration")) {
      const urls = { authorization_endpoint: base, token_endpoint: `${base}/token` };
      send(200, JSON.stringify({ issuer: `${base}/v2.0`, jwks_uri: base, ...urls }));
    } else if (/^\/login|^\/computeMetadata/.test(request.url)) send(...login(received));
    else {
      const { authorization, "x-amz-security-token": token } = request.headers;
      onUse(token ?? authorization.replace("Bearer ", ""));
      send(404, "");
    }
  };
  const { certificate: cert, key } = pki.server;
  const server = provider.isSecure
    ? createSecureServer({ cert, key }, listener)
    : createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  test.after(() => server.close().closeAllConnections());
  const scheme = provider.isSecure ? "https" : "http";
  return await provider.open(`${scheme}://127.0.0.1:${server.address().port}`);
}

for (const [name, provider] of Object.entries(PROVIDERS))
  describe(`a login at ${name}`, { timeout: 120_000 }, () => {
    const granted = () => provider.grant("SECRET-token", 3600);
    const failures = {
      "is cut off": [200, granted().slice(0, -30), /the login/],
      "is rejected": [400, provider.reject("invalid_grant", "SECRET"), /invalid_grant.*400/],
      "gets a proxy's page": [403, "SECRET is not allowed", /403/],
      "finds the service broken": [500, provider.reject("broken", "SECRET"), /500/],
    };
    for (const [what, [status, body, expected]] of Object.entries(failures))
      it(`that ${what} has an error without the response`, async (test) => {
        const store = await open(test, provider, () => [status, body]);
        const error = await store.head("file", signal).then(assert.fail, (thrown) => thrown);
        assert.doesNotMatch(inspect(error, { depth: Infinity }), /SECRET/);
        assert.match(error.message, expected);
        assert.equal(error.kind, status === 500 ? "failed" : "credentials");
      });

    it("that renews a short token reveals no response either", async (test) => {
      const warn = test.mock.method(console, "warn", () => {});
      let logins = 0;
      const store = await open(test, provider, () =>
        logins++ === 0
          ? [200, provider.grant("first", 30)]
          : [400, provider.reject("invalid_grant", "SECRET")],
      );
      const outcomes = [];
      for (let call = 0; call < 3; call++)
        outcomes.push(await store.head("file", signal).catch((thrown) => thrown));
      assert.ok(logins > 1);
      assert.doesNotMatch(inspect([outcomes, warn.mock.calls], { depth: Infinity }), /SECRET/);
    });

    it("is renewed before each token expires, and works again after the service was down", async (test) => {
      test.mock.timers.enable({ apis: ["Date"], now: Date.now() });
      const expiries = new Map();
      const expired = [];
      let isDown = false;
      const login = () => {
        if (isDown) return [503, ""];
        const token = `token-${expiries.size}`;
        expiries.set(token, Date.now() + 3_600_000);
        return [200, provider.grant(token, 3600)];
      };
      const store = await open(test, provider, login, (token) => {
        if (!(expiries.get(token) > Date.now())) expired.push(token);
      });
      // Like an upload's first request, each of these finds no file, which ends its attempt with an error.
      for (let step = 0; step < 200; step++) {
        assert.equal(await store.head("file", signal), null);
        test.mock.timers.tick(step % 2 === 0 ? 59_000 : 6 * 60_000);
      }
      assert.ok(expiries.size >= 12 && expiries.size <= 14, `${expiries.size} logins in 12 hours`);
      isDown = true;
      test.mock.timers.tick(3_600_000);
      await assert.rejects(store.head("file", signal), { kind: "failed", message: /the login/ });
      isDown = false;
      assert.equal(await store.head("file", signal), null);
      assert.deepEqual(expired, []);
    });
  });

for (const name of ["Google", "Microsoft"])
  it(`a token file for ${name} is read like any other file that a user has saved`, async (test) => {
    test.after(() => writeFileSync(tokenFile, "SECRET-of-the-pod"));
    writeFileSync(tokenFile, "\ufeffSECRET-of-the-pod\r\n", "utf16le");
    const sent = [];
    const store = await open(test, PROVIDERS[name], (body) => {
      const form = new URLSearchParams(body);
      sent.push(form.get("subject_token") ?? form.get("client_assertion"));
      return [200, grantInJson("token", 3600)];
    });
    await store.head("file", signal);
    assert.deepEqual(sent, ["SECRET-of-the-pod"]);
  });

it("Google's library does not start gcloud", async (test) => {
  const trace = join(folder, "started");
  writeFileSync(join(folder, "gcloud"), `#!/bin/sh\n: >${trace}\n`, { mode: 0o755 });
  const onGke = {
    open(url) {
      process.env["GCE_METADATA_HOST"] = new URL(url).host;
      return openGcs({ bucket: "backups", endpoint: url, credentials: { kind: "environment" } });
    },
  };
  for (const provider of [PROVIDERS.Google, onGke]) {
    const store = await open(test, provider, () => [200, grantInJson("token", 3600)]);
    assert.equal(await store.head("file", signal), null);
  }
  assert.ok(!existsSync(trace));
});
