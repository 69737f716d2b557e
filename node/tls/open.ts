/** Opens the certificates of a member. */
import { QuorateError } from "../../src/base/errors.ts";
import type { Logger } from "../../src/base/ports.ts";
import type { Config } from "../config/config.ts";
import { isSecure } from "../config/flag-reader.ts";
import { DataDir } from "../storage/data-dir.ts";
import { Credentials } from "./credentials.ts";
import { withOwnCertificate } from "./self-signed.ts";
import type { TlsSettings } from "../config/tls.ts";

export interface MemberTls {
  readonly client: Credentials;
  readonly peer: Credentials;
  close(): void;
}

/** Rejects with a "configuration" error that names the file and the reason. */
export async function openTls(config: Config, logger: Logger): Promise<MemberTls> {
  const open = async (settings: TlsSettings): Promise<Credentials> =>
    await Credentials.open(
      withOwnCertificate(settings, config.dataDir, logger, new Date()),
      logger,
    );
  if (config.clientTls.selfSigned !== null || config.peerTls.selfSigned !== null) {
    // --auto-tls writes into the data directory, so check first that it belongs to this program.
    const dataDir = new DataDir(config.dataDir, config.walDir);
    if (!dataDir.hasMember) dataDir.checkForeign();
    dataDir.prepare(logger);
  }
  const client = await open(config.clientTls).catch(async (error: unknown) => {
    const { listenClientUrls, listenClientHttpUrls, listenMetricsUrls } = config;
    if ([...listenClientUrls, ...listenClientHttpUrls, ...listenMetricsUrls].some(isSecure))
      throw error;
    // etcd reads these files only for a URL with TLS.
    logger.warn(
      { reason: QuorateError.from(error).message },
      "ignoring TLS files that no URL uses",
    );
    const none = { pair: null, clientPair: null, trusted: null, revocations: null };
    return await open({ ...config.clientTls, ...none, selfSigned: null });
  });
  const peer = await open(config.peerTls);
  return {
    client,
    peer,
    close: () => {
      client.close();
      peer.close();
    },
  };
}
