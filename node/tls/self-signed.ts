/** Implements --auto-tls: the member creates its own certificate, in the same folder that etcd uses. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "../../src/base/ports.ts";
import { QuorateError } from "../../src/base/errors.ts";
import { readUserPem } from "../../src/base/user-file.ts";
import { replaceFileNow } from "../../src/process/replace-file.ts";
import { makeDirectoryNow } from "../../src/process/sync-directory.ts";
import { issueSelfSigned } from "../../src/x509/authority.ts";
import type { NamedPair, TlsSettings } from "../config/tls.ts";

const YEAR_MS = 365 * 24 * 3_600_000;
/** The certificate is valid from a few minutes ago, because the clocks of other machines may be behind. */
const BACKDATE_MS = 5 * 60_000;

/**
 * With --auto-tls or --peer-auto-tls, adds the certificate in `<data-dir>/fixtures/client` or `<data-dir>/fixtures/peer` to the
 * settings. Creates it if it is missing, damaged, or not valid now. Throws a "storage" error if it cannot be written.
 */
export function withOwnCertificate(
  settings: TlsSettings,
  dataDir: string,
  logger: Logger,
  now: Date,
): TlsSettings {
  if (settings.selfSigned === null) return settings;
  const folder = join(dataDir, "fixtures", settings.side);
  const flag = settings.side === "peer" ? "peer-auto-tls" : "auto-tls";
  const pair: NamedPair = {
    certificate: { flag, path: join(folder, "cert.pem") },
    key: { flag, path: join(folder, "key.pem") },
  };
  const { path } = pair.certificate;
  if (!isValid(pair, now)) {
    const { hosts, years } = settings.selfSigned;
    const notAfter = new Date(now.getTime() + years * YEAR_MS);
    const issued = issueSelfSigned({
      commonName: null,
      organizations: ["quorate"],
      names: [...new Set(hosts.filter((host) => host !== ""))],
      uses: ["authority", "server", "client"],
      notBefore: new Date(now.getTime() - BACKDATE_MS),
      notAfter,
    });
    try {
      makeDirectoryNow(folder);
      replaceFileNow(pair.key.path, issued.key);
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
 * Whether certificate and key exist, match, and are valid now. A power cut may have left an empty file, or only half of a new
 * pair. Throws if a file exists but cannot be read.
 */
function isValid(pair: NamedPair, now: Date): boolean {
  const [certificate, key] = [pair.certificate, pair.key].map(({ flag, path }) =>
    existsSync(path) ? readUserPem(path, `--${flag}: ${path}`) : undefined,
  );
  if (certificate === undefined || key === undefined) return false;
  try {
    const parsed = new X509Certificate(certificate);
    const isCurrent = parsed.validFromDate <= now && now < parsed.validToDate;
    return isCurrent && parsed.checkPrivateKey(createPrivateKey(key));
  } catch {
    return false;
  }
}
