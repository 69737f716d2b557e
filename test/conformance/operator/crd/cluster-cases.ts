/** Valid and invalid new QuorateClusters. */
import { QUORATE_CLUSTER } from "../../../../operator/kube/resources.ts";
import type { JsonObject } from "../../../../operator/api/schema/node.ts";
import { Table } from "./bases.ts";
import type { Case, Edits } from "./case.ts";
import { flags, server } from "./server-cases.ts";

export function clusterCases(): readonly Case[] {
  const table = new Table(QUORATE_CLUSTER);
  names(table);
  replicas(table);
  versions(table);
  sizes(table);
  server(table);
  flags(table);
  tls(table);
  templates(table);
  metadata(table);
  windows(table);
  repair(table);
  bootstrap(table);
  following(table);
  access(table);
  archive(table);
  return table.cases;
}

function archive(table: Table): void {
  const least = { storeRef: { name: "s3" } };
  const set = (fields: JsonObject): Edits => ({ archive: { ...least, ...fields } });
  table.accept("an archive in a store", set({}));
  table.accept("an archive on a volume", { archive: { pvc: { claimName: "shelf" }, path: "kv/" } });
  const one = "exactly one of archive.storeRef and archive.pvc must be set";
  table.refuse("an archive without a place", { archive: {} }, "spec.archive", one);
  const both = set({ pvc: { claimName: "shelf" } });
  table.refuse("an archive in two places", both, "spec.archive", one);
  for (const interval of ["1s", "90s", "5m"])
    table.accept(`changes are archived every ${interval}`, set({ interval }));
  for (const interval of ["500ms", "6m"]) {
    const says = "must be from 1s to 5m";
    const claim = `changes are not archived every ${interval}`;
    table.refuse(claim, set({ interval }), "spec.archive.interval", says);
  }
  const noUnit = "must be a duration with its units";
  table.refuse("a window of 7d", set({ window: "7d" }), "spec.archive.window", noUnit);
  table.accept("a window as long as a base", set({ window: "2h", baseEvery: "2h" }));
  const short = set({ window: "1h", baseEvery: "2h" });
  const atLeast = "archive.window must be at least archive.baseEvery";
  table.refuse("a window without a base", short, "spec.archive.window", atLeast);
  table.refuse(
    "an hourly proof",
    set({ prove: "Hourly" }),
    "spec.archive.prove",
    "supported values: ",
  );
}

function access(table: Table): void {
  const listener = { name: "public", hostNames: ["kv.example.com"] };
  const member = { ...listener, memberHostName: "kv-{ordinal}.example.com" };
  const gateways = [{ name: "edge", sectionName: "tls" }];
  table.accept("listeners", { listeners: [member, { ...listener, name: "edge", gateways }] });
  const place = "spec.listeners[0]";
  const refuse = (claim: string, wrong: JsonObject, field: string, says: string): void =>
    table.refuse(claim, { listeners: [{ ...listener, ...wrong }] }, `${place}${field}`, says);
  refuse("a listener named client", { name: "client" }, ".name", "must not be client or peers");
  refuse(
    "a member's name without {ordinal}",
    { memberHostName: "kv" },
    ".memberHostName",
    "with {ordinal}",
  );
  refuse("gateways without names", { gateways, hostNames: [] }, ".hostNames", "set hostNames too");
  const peers = [{ podSelector: {} }, { ipBlock: { cidr: "10.0.0.0/8" } }];
  table.accept("a list of allowed clients", { allowedClients: peers });
}

function names(table: Table): void {
  table.acceptName("a");
  table.acceptName("kv-2");
  table.acceptName("a".repeat(40));
  table.refuseName("a".repeat(41), "<nil>", "Choose a shorter name");
  table.refuseName("1kv", "<nil>", "metadata.name must have at most 40");
  table.refuseName("kv.data", "<nil>", "metadata.name must have at most 40");
}

function replicas(table: Table): void {
  table.accept("replicas have a default", { replicas: undefined });
  for (const count of [0, 1, 3, 5, 7])
    table.accept(`${count} replicas are accepted`, { replicas: count });
  for (const count of [2, 4, 6]) {
    const says = "Use an odd number, or set unsafe.evenReplicas";
    table.refuse(`${count} replicas are refused`, { replicas: count }, "spec.replicas", says);
    const edits = { replicas: count, "unsafe.evenReplicas": true };
    table.accept(`${count} replicas are accepted with unsafe.evenReplicas`, edits);
  }
  const tooMany = "should be less than or equal to 7";
  for (const count of [8, 9])
    table.refuse(`${count} replicas are refused`, { replicas: count }, "spec.replicas", tooMany);
  const eight = { replicas: 8, "unsafe.evenReplicas": true };
  table.refuse(
    "8 replicas are refused even with unsafe.evenReplicas",
    eight,
    "spec.replicas",
    tooMany,
  );
  const negative = "should be greater than or equal to 0";
  table.refuse("-1 replicas are refused", { replicas: -1 }, "spec.replicas", negative);
}

function versions(table: Table): void {
  for (const version of ["0.1.0", "1.4.2", "10.20.30", "1.0.0-rc.1", "1.0.0-alpha-2.x"])
    table.accept(`version ${version} is accepted`, { version });
  const wrong = ["v1.4.2", "1.4", "1", "latest", "1.4.2.1", "01.4.2", "1.4.2-", "1.4.2+meta", ""];
  for (const version of wrong) {
    const says = 'such as "1.4.2"';
    table.refuse(`version "${version}" is refused`, { version }, "spec.version", says);
  }
  table.accept("layoutRevision v1 is accepted", { layoutRevision: "v1" });
  for (const layoutRevision of ["1", "v0", "latest"]) {
    const says = 'such as "v1"';
    const claim = `layoutRevision ${layoutRevision} is refused`;
    table.refuse(claim, { layoutRevision }, "spec.layoutRevision", says);
  }
  const pinned = { version: "1.4.2", "image.digest": `sha256:${"a".repeat(64)}` };
  table.accept("a digest is accepted", pinned);
  const short = { ...pinned, "image.digest": "sha256:abc" };
  table.refuse("a short digest is refused", short, "spec.image.digest", "64 lowercase");
  const alone = { ...pinned, version: undefined };
  table.refuse("a digest without a version is refused", alone, "spec.version", "needs version");
  for (const repository of ["quorate", "ghcr.io/quorate/quorate", "localhost:5000/a/b_c"])
    table.accept(`repository ${repository} is accepted`, { "image.repository": repository });
  for (const repository of ["ghcr.io/quorate/quorate:1.4.2", "a/b@sha256:00", "Q", "a/"]) {
    const says = "must be a repository without a tag or digest";
    const edits = { "image.repository": repository };
    table.refuse(`repository ${repository} is refused`, edits, "spec.image.repository", says);
  }
}

function sizes(table: Table): void {
  for (const size of ["8Gi", "256Mi", "1.5Ti", "10G", 1_073_741_824, "1e9"])
    table.accept(`size ${size} is accepted`, { "storage.size": size });
  for (const size of ["8GB", "big", "", "8 Gi"])
    table.refuse(
      `size "${size}" is refused`,
      { "storage.size": size },
      "spec.storage.size",
      '"8Gi"',
    );
  for (const size of ["255Mi", "0", "-8Gi", "-", 1])
    table.refuse(
      `size ${size} is refused`,
      { "storage.size": size },
      "spec.storage.size",
      "must be at least 256Mi",
    );
  table.refuse("no size is refused", { storage: {} }, "spec.storage.size", "Required value");
  table.refuse("no storage is refused", { storage: undefined }, "spec.storage", "Required value");

  const quota = (quotaBackend: string | number, size = "8Gi"): Record<string, string | number> => ({
    "server.quotaBackend": quotaBackend,
    "storage.size": size,
  });
  for (const less of ["16Mi", "3Gi", "4095Mi", 4_294_967_295])
    table.accept(`a quota of ${less} is accepted on 8Gi`, quota(less));
  for (const more of ["4Gi", "8Gi", 4_294_967_296])
    table.refuse(
      `a quota of ${more} is refused on 8Gi`,
      quota(more),
      "spec.storage.size",
      "must be more than twice server.quotaBackend",
    );
  const field = "spec.server.quotaBackend";
  table.refuse("a quota of 15Mi is refused", quota("15Mi"), field, "must be at least 16Mi");
  table.refuse("a quota of 4GB is refused", quota("4GB"), field, '"8Gi"');
}

function requests(table: Table): void {
  const at = "tls.client.issuer";
  const asked = (fields: JsonObject): Edits => ({
    [at]: { certManager: { issuerRef: { name: "ca" }, ...fields } },
  });
  const full = { commonName: "kv.data.svc", organizations: ["storage"], duration: "720h" };
  table.accept("a certificate as Vault wants it", asked({ ...full, renewBefore: "240h" }));
  table.accept("a Secret with the CA of the issuer", asked({ caSecretRef: { name: "ca" } }));
  for (const key of [{}, { algorithm: "RSA" }, { algorithm: "RSA", size: 4096 }, { size: 384 }])
    table.accept(`the key ${JSON.stringify(key)}`, asked({ privateKey: key }));
  const field = `spec.${at}.certManager`;
  for (const [fields, name, says] of [
    [{ commonName: "root" }, "commonName", "could log in as root"],
    [{ duration: "30m" }, "duration", "must be a duration of at least 1h"],
    [{ renewBefore: "1m" }, "renewBefore", "must be a duration of at least 5m"],
    [{ duration: "90d" }, "duration", "must be a duration"],
    [{ privateKey: { size: 2048 } }, "privateKey", "size must be 256, 384 or 521 for ECDSA"],
    [{ privateKey: { algorithm: "RSA", size: 1024 } }, "privateKey", "at least 2048 for RSA"],
  ] as const)
    table.refuse(
      `a request with ${JSON.stringify(fields)}`,
      asked(fields),
      `${field}.${name}`,
      says,
    );
  for (const fields of [{ duration: "24h", renewBefore: "24h" }, { renewBefore: "2160h" }])
    table.refuse(
      `a renewal at once: ${JSON.stringify(fields)}`,
      asked(fields),
      field,
      "shorter than duration",
    );
  const [extraNames, names] = [["kv.example.com"], "ExtraNames"];
  table.accept("a certificate for public names only", { "tls.client": { names, extraNames } });
  table.refuse("no name at all", { "tls.client": { names } }, "spec.tls.client", "add extraNames");
}

function tls(table: Table): void {
  const certManager = { issuerRef: { name: "ca" } };
  const issuers = { operatorCA: {}, certManager, secretRef: { name: "mine" } };
  for (const side of ["client", "peer"]) {
    for (const [name, issuer] of Object.entries(issuers))
      table.accept(`${side} certificates by ${name}`, {
        [`tls.${side}.issuer`]: { [name]: issuer },
      });
    const field = `spec.tls.${side}.issuer`;
    const says = "keep one issuer and remove the others";
    table.refuse(`no issuer at all for ${side}`, { [field.slice(5)]: {} }, field, says);
    table.refuse(`three issuers for ${side}`, { [field.slice(5)]: issuers }, field, says);
    const two = { operatorCA: {}, secretRef: { name: "mine" } };
    table.refuse(`two issuers for ${side}`, { [field.slice(5)]: two }, field, says);
    const nameless = { [`tls.${side}.issuer`]: { certManager: { issuerRef: {} } } };
    const at = `${field}.certManager.issuerRef.name`;
    table.refuse(`a nameless issuer for ${side}`, nameless, at, "Required value");
  }
  requests(table);
  table.accept("an empty TLS section", { tls: {} });
  for (const overlap of ["0s", "90s", "24h", "720h"])
    table.accept(`an overlap of ${overlap}`, { "tls.authorityOverlap": overlap });
  const overlaps = { "721h": "must be at most 720h", "1d": "must be a duration", "": "duration" };
  for (const [overlap, says] of Object.entries(overlaps))
    table.refuse(
      `an overlap of "${overlap}"`,
      { "tls.authorityOverlap": overlap },
      "spec.tls.authorityOverlap",
      says,
    );
  const own = { secretRef: { name: "apps" } };
  for (const listed of [[], [{ issuer: {} }, own]])
    table.accept(`${listed.length} trusted CAs`, { "tls.client.trustedCAs": listed });
  for (const item of [{}, { issuer: {}, ...own }])
    table.refuse(
      `the trusted CA ${JSON.stringify(item)}`,
      { "tls.client.trustedCAs": [item] },
      "spec.tls.client.trustedCAs[0]",
      "exactly one of issuer and secretRef",
    );
  table.accept("plaintext", { "unsafe.plaintext": true });
  table.refuse(
    "plaintext beside TLS is refused",
    { "unsafe.plaintext": true, "tls.client.mode": "Server" },
    "spec.tls",
    "are mutually exclusive: remove one",
  );
  table.accept("clients without TLS beside TLS", { "unsafe.acceptPlaintext": true });
  table.accept("clients without TLS beside an issuer", {
    "unsafe.acceptPlaintext": true,
    "tls.client.mode": "Server",
  });
  table.refuse(
    "accepting plaintext clients without TLS",
    { "unsafe.plaintext": true, "unsafe.acceptPlaintext": true },
    "spec.unsafe.acceptPlaintext",
    "remove one of them",
  );
  for (const name of ["kv.example.com", "*.kv.example.com", "10.0.0.7", "::1", "localhost"])
    table.accept(`certificates for ${name}`, { "tls.client.extraNames": [name] });
  for (const name of ["https://kv", "kv example", "kv.", "a.*.b", "kv:2379/"])
    table.refuse(
      `no certificates for ${name}`,
      { "tls.client.extraNames": [name] },
      "spec.tls.client.extraNames[0]",
      "must be a DNS name or an IP address",
    );
  table.refuse(
    "one name twice is refused",
    { "tls.client.extraNames": ["a", "a"] },
    "spec.tls.client.extraNames[1]",
    "Duplicate value",
  );
}

function templates(table: Table): void {
  const spec = { containers: [{ name: "quorate", resources: { limits: { memory: "1Gi" } } }] };
  table.accept("a partial PodSpec", { "podTemplate.spec": spec });
  table.accept("labels of one's own", { "podTemplate.metadata.labels": { team: "a" } });
  for (const key of ["quorate.io/role", "app.kubernetes.io/name"])
    table.refuse(
      `the label ${key} is the operator's`,
      { "podTemplate.metadata.labels": { [key]: "x" } },
      "spec.podTemplate.metadata.labels",
      "use another prefix",
    );
  table.refuse(
    "the annotation quorate.io/boot is the operator's",
    { "podTemplate.metadata.annotations": { "quorate.io/boot": "x" } },
    "spec.podTemplate.metadata.annotations",
    "use another prefix",
  );
  table.refuse(
    "a long label is refused",
    { "podTemplate.metadata.labels": { team: "x".repeat(64) } },
    "spec.podTemplate.metadata.labels.team",
    "may not be more than 63",
  );
}

/** An invalid label would make the API server reject every object of the cluster. */
function metadata(table: Table): void {
  const fields = ["inheritedMetadata", "jobTemplate.metadata", "clientService", "storage"];
  for (const field of fields) {
    const at = `${field}.labels`;
    const labels = { team: "a", "app.kubernetes.io/part-of": "shop", "example.org/cost": "" };
    table.accept(`labels in ${field}`, { [at]: labels });
    table.refuse(
      `a label of the operator in ${field}`,
      { [at]: { "app.kubernetes.io/name": "x" } },
      `spec.${at}`,
      "belong to the operator",
    );
    table.refuse(
      `an invalid label in ${field}`,
      { [at]: { team: "the shop" } },
      `spec.${at}[team]`,
      "must be the value of a label",
    );
    table.refuse(
      `an invalid key in ${field}`,
      { [at]: { "my team": "a" } },
      `spec.${at}`,
      "names of",
    );
  }
  table.refuse(
    "an annotation of the operator for everything",
    { "inheritedMetadata.annotations": { "quorate.io/applied": "x" } },
    "spec.inheritedMetadata.annotations",
    "belong to the operator",
  );
}

function windows(table: Table): void {
  for (const window of [
    "Sat 02:00-05:00",
    "Mon-Fri 22:00-24:00",
    "* 03:00-04:00",
    "Fri 22:00-02:00",
  ])
    table.accept(`the window ${window}`, { "update.windows": [window] });
  for (const window of [
    "Sat",
    "02:00-05:00",
    "Sa 02:00-05:00",
    "Sat 2:00-5:00",
    "Sat 02:00-25:00",
    "sat 02:00-05:00",
    "Sat 02:60-05:00",
  ])
    table.refuse(
      `"${window}" is no window`,
      { "update.windows": [window] },
      "spec.update.windows[0]",
      '"Mon-Fri 22:00-24:00"',
    );
  table.refuse(
    "a window of no length is refused",
    { "update.windows": ["Sat 02:00-02:00"] },
    "spec.update.windows[0]",
    "move the end",
  );
  for (const zone of [
    "Etc/UTC",
    "UTC",
    "Europe/Berlin",
    "America/Argentina/Buenos_Aires",
    "Etc/GMT+3",
  ])
    table.accept(`the time zone ${zone}`, { "update.timeZone": zone });
  for (const zone of ["", "utc", "Europe/", "+01:00", "Europe Berlin"])
    table.refuse(
      `"${zone}" is no time zone`,
      { "update.timeZone": zone },
      "spec.update.timeZone",
      '"Europe/Berlin"',
    );
}

function repair(table: Table): void {
  for (const text of ["30s", "24h", "1h30m"])
    table.accept(`repair after ${text}`, { "repair.notReadyAfter": text });
  for (const text of ["29s", "25h"])
    table.refuse(
      `repair after ${text} is refused`,
      { "repair.notReadyAfter": text },
      "spec.repair.notReadyAfter",
      "must be from 30s to 24h",
    );
  table.refuse(
    "no automatic answer to the loss of a quorum",
    { "repair.onQuorumLoss": "Automatic" },
    "spec.repair.onQuorumLoss",
    'supported values: "Manual"',
  );
}

function following(table: Table): void {
  const endpoints = ["https://10.0.0.5:2379", "https://[fd00::5]:2379"];
  const tlsSecretRef = { name: "tls" };
  const clusterRef = { name: "kv" };
  table.accept("an etcd to follow", { follow: { etcd: { endpoints, tlsSecretRef } } });
  table.accept("a cluster to follow", { follow: { cluster: { endpoints, maxStaleness: "5s" } } });
  table.accept("a cluster beside it to follow", { follow: { cluster: { clusterRef } } });
  const refuse = (what: string, follow: object, field: string, says: string): void =>
    table.refuse(what, { follow }, `spec.follow${field}`, says);
  refuse("nothing to follow", {}, "", "exactly one of follow.etcd and follow.cluster");
  refuse(
    "two clusters to follow",
    { etcd: { endpoints }, cluster: { clusterRef } },
    "",
    "exactly one of follow.etcd and follow.cluster",
  );
  refuse(
    "a cluster to follow with two addresses",
    { cluster: { clusterRef, endpoints } },
    ".cluster",
    "exactly one of follow.cluster.clusterRef and follow.cluster.endpoints",
  );
  refuse(
    "a certificate for a cluster whose certificates are known",
    { cluster: { clusterRef, tlsSecretRef } },
    ".cluster",
    "remove tlsSecretRef",
  );
  refuse(
    "an address without a port",
    { etcd: { endpoints: ["https://10.0.0.5"] } },
    ".etcd.endpoints[0]",
    "must be a client URL with its port",
  );
}

function bootstrap(table: Table): void {
  const from = "bootstrap.restoreFrom";
  const sha256 = "0".repeat(64);
  table.accept("from a backup", { [from]: { backupRef: { name: "b" } } });
  const stored = { storeRef: { name: "s3" }, key: "kv/snapshot.db", sha256 };
  table.accept("from a store", { [from]: { store: stored } });
  const claimed = { claimName: "c", path: "kv/snapshot.db" };
  table.accept("from a claim", { [from]: { pvc: claimed } });
  table.accept("from a volume", { [from]: { volumeSnapshot: { name: "v" } } });
  const archive = { storeRef: { name: "s3" }, path: "kv" };
  const at = `${from}.archive.at`;
  table.accept("from the end of an archive", { [from]: { archive } });
  table.accept("from an archive at the root", { [from]: { archive: { ...archive, path: "/" } } });
  table.accept("from one cluster in an archive", {
    [from]: { archive: { ...archive, clusterID: "8e9e05c52164694d" } },
  });
  table.refuse(
    "from a cluster in an archive whose id is a name",
    { [from]: { archive: { ...archive, clusterID: "kv" } } },
    `spec.${from}.archive.clusterID`,
    "must be a hexadecimal number",
  );
  const moments = { time: "2026-12-19T10:14:59Z", revision: 88_120_331 };
  for (const [name, value] of Object.entries(moments))
    table.accept(`from a ${name} in an archive`, {
      [from]: { archive: { ...archive, cluster: "old", at: { [name]: value } } },
    });
  for (const [name, value] of [
    ["no moment", {}],
    ["two moments", moments],
  ] as const)
    table.refuse(
      `from ${name} in an archive`,
      { [from]: { archive: { ...archive, at: value } } },
      `spec.${at}`,
      "remove at for the last moment",
    );
  table.refuse(
    "from an archive that is nowhere",
    { [from]: { archive: { path: "kv" } } },
    `spec.${from}.archive`,
    "exactly one of archive.storeRef and archive.pvc must be set",
  );
  const says = "name one source and remove the others";
  table.refuse("from nowhere", { [from]: {} }, `spec.${from}`, says);
  const both = { backupRef: { name: "b" }, pvc: claimed };
  table.refuse("from two snapshots", { [from]: both }, `spec.${from}`, says);
  const oneOf = "exactly one of bootstrap.restoreNewest and bootstrap.restoreFrom";
  table.refuse("an empty bootstrap", { bootstrap: {} }, "spec.bootstrap", oneOf);
  const newest = "bootstrap.restoreNewest";
  table.accept("from the newest state of the archive", { [newest]: {}, archive });
  table.accept("from the newest backup", { [newest]: { backups: archive } });
  table.refuse(
    "from the newest state of nothing",
    { [newest]: {} },
    "spec.bootstrap",
    "nowhere to look",
  );
  table.refuse(
    "from the newest state and a backup",
    { [newest]: { backups: archive }, [from]: { store: stored } },
    "spec.bootstrap",
    oneOf,
  );
  table.refuse(
    "from backups that are nowhere",
    { [newest]: { backups: { path: "kv" } } },
    `spec.${newest}.backups`,
    "exactly one of backups.storeRef and backups.pvc",
  );
  table.refuse(
    "an invalid checksum",
    { [from]: { store: { ...stored, sha256: "abc" } } },
    `spec.${from}.store.sha256`,
    "64 digits",
  );
  for (const path of ["../other", "a/../../b", "./a"])
    table.refuse(
      `out of the volume by ${path}`,
      { [from]: { pvc: { ...claimed, path } } },
      `spec.${from}.pvc.path`,
      "write the path out",
    );
  table.refuse(
    "an absolute path",
    { [from]: { pvc: { ...claimed, path: "/etc/passwd" } } },
    `spec.${from}.pvc.path`,
    "without a leading slash",
  );
}
