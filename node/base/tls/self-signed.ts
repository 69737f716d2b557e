/** Implements --auto-tls: the member creates its own certificate, in the same folder that etcd uses. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "../../../src/base/ports.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import { readUserPem } from "../../../src/base/user-file.ts";
import { replaceFileNow } from "../../../src/process/replace-file.ts";
import { makeDirectoryNow } from "../../../src/process/sync-directory.ts";
import type { CertificateRequest } from "../../../src/x509/authority.ts";
import type { NamedFile, NamedPair, TlsSettings } from "../config/tls.ts";

const YEAR_MS = 365 * 24 * 3_600_000;
/** The certificate is valid from 1970, because this machine's clock may be ahead, and those of others may be behind. */
const NOT_BEFORE = new Date(0);

/**
 * With --auto-tls or --peer-auto-tls, adds the certificate in `<data-dir>/fixtures/client` or `<data-dir>/fixtures/peer` to the
 * settings. Creates it if it is missing, damaged, or expired. Rejects with a "storage" error if it cannot be written.
 *
 * Clients may trust exactly these files, and the clock may be wrong after a boot. So an intact key is never replaced, and neither
 * is a certificate that seems to be from the future.
 */
export async function withOwnCertificate(
  settings: TlsSettings,
  dataDir: string,
  logger: Logger,
  now: Date,
): Promise<TlsSettings> {
  if (settings.selfSigned === null) return settings;
  const folder = join(dataDir, "fixtures", settings.side);
  const flag = settings.side === "peer" ? "peer-auto-tls" : "auto-tls";
  const pair: NamedPair = {
    certificate: { flag, path: join(folder, "cert.pem") },
    key: { flag, path: join(folder, "key.pem") },
  };
  const { path } = pair.certificate;
  const key = readIntact(pair.key, createPrivateKey);
  const certificate = readIntact(pair.certificate, (pem) => new X509Certificate(pem));
  if (
    key === null ||
    certificate?.checkPrivateKey(key) !== true ||
    certificate.validToDate <= now
  ) {
    const { hosts, years } = settings.selfSigned;
    const notAfter = new Date(now.getTime() + years * YEAR_MS);
    const request: CertificateRequest = {
      commonName: null,
      organizations: ["quorate"],
      names: [...new Set(hosts.filter((host) => host !== ""))],
      uses: ["authority", "server", "client"],
      notBefore: NOT_BEFORE,
      notAfter,
    };
    // Few starts issue a certificate, so the others do not load the encoder.
    const { issueSelfSigned } = await import("../../../src/x509/authority.ts");
    const issued = issueSelfSigned(request, key ?? undefined);
    try {
      makeDirectoryNow(folder);
      if (key === null) replaceFileNow(pair.key.path, issued.key);
      replaceFileNow(path, issued.certificate);
    } catch (error) {
      throw new QuorateError(
        "storage",
        `--${flag}: cannot write to ${folder}: check its permissions and the free space`,
        error,
      );
    }
    logger.warn({ path, notAfter: notAfter.toISOString() }, "created a self-signed certificate");
  }
  return { ...settings, pair };
}

/**
 * Returns the parsed file, or null if it is missing or damaged. A power cut may have left an empty file, or only half of a new
 * pair. Throws if the file exists but cannot be read.
 */
function readIntact<T>({ flag, path }: NamedFile, parse: (pem: Buffer) => T): T | null {
  if (!existsSync(path)) return null;
  const pem = readUserPem(path, `--${flag}: ${path}`);
  try {
    return parse(pem);
  } catch {
    return null;
  }
}
