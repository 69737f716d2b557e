/**
 * Google Cloud Storage and Azure Blob Storage on this machine: fake-gcs-server and Azurite, built by
 * `test/support/cluster/build gcs azure`. Beside each runs what logs a pod in. All addresses and credentials are given, so that
 * no library looks for those of a real cloud.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type RequestListener, type Server, createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ContainerClient, StorageSharedKeyCredential } from "@azure/storage-blob";
import { type AzureSettings, CLIENT_OPTIONS } from "../../../src/backup/azure.ts";
import type { GcsSettings } from "../../../src/backup/gcs.ts";
import type { Bucket } from "../../../operator/cluster/model/backup-port.ts";
import { freePorts } from "../../support/cluster.ts";
import { Pki } from "../../support/tls.ts";
import { tool, until } from "../../support/tools.ts";

const BUCKET = "backups";
/** In place of the token that the kubelet writes for a ServiceAccount. The login services accept no other. */
const POD_TOKEN = "token-of-the-pod";
/** Azurite's only account, with the key from its documentation. */
const ACCOUNT = "devstoreaccount1";
const KEY =
  "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==";

export interface Cloud<Settings> {
  readonly settings: Settings;
  /** The same bucket in a QuorateBackupStore. */
  readonly place: Bucket;
  /** What a Job finds in its environment besides what the operator puts there. */
  readonly environment: Readonly<Record<string, string>>;
  stop(): Promise<void>;
}

/** The settings log in by federation, Jobs as on GKE. There, the first `unready` requests for an identity get no response. */
export async function startGcs(unready = 0): Promise<Cloud<GcsSettings>> {
  const folder = mkdtempSync(join(tmpdir(), "gcs-"));
  const tokenFile = join(folder, "token");
  mkdirSync(join(folder, "data", BUCKET), { recursive: true });
  writeFileSync(tokenFile, POD_TOKEN);
  const federation = createServer(
    exchange("subject_token", {
      access_token: "access",
      issued_token_type: "urn:ietf:params:oauth:token-type:access_token",
    }),
  );
  const identities = createServer(gkeIdentities(unready));
  const exchangeUrl = `http://127.0.0.1:${await listen(federation)}/v1/token`;
  const identityPort = await listen(identities);
  const [port = 0] = await freePorts(1);
  const endpoint = `http://127.0.0.1:${port}`;
  const flags = [
    "-scheme=http",
    "-host=127.0.0.1",
    `-port=${port}`,
    `-public-host=127.0.0.1:${port}`,
    `-external-url=${endpoint}`,
    `-filesystem-root=${join(folder, "data")}`,
    "-log-level=error",
  ];
  const child = await startServer([tool("fake-gcs-server"), ...flags], port);
  const provider = "projects/1/locations/global/workloadIdentityPools/pool/providers/provider";
  return {
    settings: {
      bucket: BUCKET,
      endpoint,
      credentials: { kind: "federation", provider, tokenFile, exchangeUrl },
    },
    place: { kind: "gcs", gcs: { bucket: BUCKET, endpoint, serviceAccountName: "backups" } },
    environment: {
      GCE_METADATA_HOST: `127.0.0.1:${identityPort}`,
      GOOGLE_CLOUD_PROJECT: "test",
    },
    stop: async () => await stopAll(child, [federation, identities], folder),
  };
}

/** `isSecure`: with TLS, which the library demands for tokens. Jobs then log in as their ServiceAccount, else with the key. */
export async function startAzure(isSecure = false): Promise<Cloud<AzureSettings>> {
  const folder = mkdtempSync(join(tmpdir(), "azure-"));
  const tokenFile = join(folder, "token");
  writeFileSync(tokenFile, POD_TOKEN);
  const pki = new Pki(join(folder, "tls"));
  const { certificate: cert, key } = pki.server;
  const login = createSecureServer({ cert, key }, entra());
  const authority = `https://127.0.0.1:${await listen(login)}/`;
  const [port = 0] = await freePorts(1);
  const flags = [
    "--blobHost=127.0.0.1",
    `--blobPort=${port}`,
    `--location=${folder}`,
    "--silent",
    "--disableTelemetry",
    ...(isSecure
      ? [`--cert=${pki.path("server.pem")}`, `--key=${pki.path("server.key")}`, "--oauth=basic"]
      : []),
  ];
  const child = await startServer([process.execPath, tool("azurite-blob"), ...flags], port);
  const endpoint = `${isSecure ? "https" : "http"}://127.0.0.1:${port}/${ACCOUNT}`;
  const azure = { account: ACCOUNT, container: BUCKET, endpoint };
  if (!isSecure) {
    const credential = new StorageSharedKeyCredential(ACCOUNT, KEY);
    await new ContainerClient(`${endpoint}/${BUCKET}`, credential, CLIENT_OPTIONS).create();
  }
  return {
    settings: { ...azure, credentials: { kind: "key", key: KEY } },
    place: {
      kind: "azure",
      azure: isSecure
        ? { ...azure, serviceAccountName: "backups" }
        : { ...azure, credentialsSecretRef: { name: "keys" } },
    },
    environment: isSecure
      ? {
          // What Azure's webhook for workload identity adds to a pod, and the certificate authority of both servers.
          AZURE_TENANT_ID: "tenant",
          AZURE_CLIENT_ID: "client",
          AZURE_FEDERATED_TOKEN_FILE: tokenFile,
          AZURE_AUTHORITY_HOST: authority,
          NODE_EXTRA_CA_CERTS: pki.path("ca.pem"),
        }
      : { AZURE_STORAGE_KEY: KEY },
    stop: async () => await stopAll(child, [login], folder),
  };
}

/** What GKE runs on each node for its pods: it gives out tokens without a login. */
function gkeIdentities(unready: number): RequestListener {
  let requests = 0;
  return (request, response) => {
    if (requests++ < unready) {
      request.socket.destroy();
      return;
    }
    const isToken = request.url?.includes("/service-accounts/default/token") === true;
    response.writeHead(isToken ? 200 : 404, {
      "content-type": "application/json",
      "metadata-flavor": "Google",
    });
    response.end(JSON.stringify({ access_token: "access", expires_in: 3600 }));
  };
}

/** Gives `answer` for the token of the pod, in the form field `field`. */
function exchange(field: string, answer: object): RequestListener {
  return async (request, response) => {
    let text = "";
    for await (const chunk of request) text += String(chunk);
    const isKnown = new URLSearchParams(text).get(field) === POD_TOKEN;
    response.writeHead(isKnown ? 200 : 400, { "content-type": "application/json" });
    const token = { token_type: "Bearer", expires_in: 3600, ...answer };
    response.end(JSON.stringify(isKnown ? token : { error: "invalid_grant" }));
  };
}

/** Microsoft Entra, as far as a login needs it. Azurite checks the claims of the token, but not its signature. */
function entra(): RequestListener {
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");
  const now = Math.floor(Date.now() / 1000);
  const claims = {
    iss: "https://sts.windows.net/tenant/",
    aud: "https://storage.azure.com",
    iat: now,
    nbf: now - 60,
    exp: now + 3600,
  };
  const access = `${part({ alg: "RS256", typ: "JWT" })}.${part(claims)}.c2lnbmF0dXJl`;
  const login = exchange("client_assertion", { access_token: access });
  return (request, response) => {
    if (request.method === "POST") return login(request, response);
    const base = `https://${request.headers.host}/tenant`;
    response.writeHead(200, { "content-type": "application/json" });
    response.end(
      JSON.stringify({
        issuer: `${base}/v2.0`,
        authorization_endpoint: `${base}/oauth2/v2.0/authorize`,
        token_endpoint: `${base}/oauth2/v2.0/token`,
        jwks_uri: `${base}/discovery/v2.0/keys`,
      }),
    );
  };
}

async function listen(server: Server): Promise<number> {
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

async function startServer(command: readonly string[], port: number): Promise<ChildProcess> {
  const [program = "", ...flags] = command;
  const child = spawn(program, flags, { stdio: ["ignore", "ignore", "inherit"] });
  await until(`${program} listens`, 120_000, async () => {
    if (child.exitCode !== null) throw new Error(`${command.join(" ")} ended early`);
    const socket = connect(port, "127.0.0.1");
    try {
      await once(socket, "connect");
      return true;
    } catch {
      return false;
    } finally {
      socket.destroy();
    }
  });
  return child;
}

async function stopAll(
  child: ChildProcess,
  logins: readonly Server[],
  folder: string,
): Promise<void> {
  for (const login of logins) {
    login.close();
    login.closeAllConnections();
  }
  const gone = once(child, "exit");
  child.kill("SIGKILL");
  await gone;
  rmSync(folder, { recursive: true, force: true });
}
