/** Provides the certificate authorities that verify a server if no flag names any. */
import type { ClientOptions } from "./client.ts";

/**
 * Returns the CAs of Node.js and of the operating system, as PEM. The latter are trusted as in Go, because companies install
 * their own CA there. SSL_CERT_FILE and SSL_CERT_DIR can replace them.
 */
export function machineAuthorities(): string {
  // A command that makes no connection starts sooner without this module.
  const { getCACertificates } = process.getBuiltinModule("node:tls");
  return [...new Set([...getCACertificates("default"), ...getCACertificates("system")])].join("\n");
}

/** Adds the machine's CAs to the options of a client that uses TLS and has no CA of its own. */
export function withMachineAuthorities(options: ClientOptions): ClientOptions {
  const { endpoints, tls } = options;
  // Setting `tls` in other cases would turn on TLS for endpoints without a scheme.
  const usesTls = tls !== undefined || endpoints.every((url) => /^https:/i.test(url));
  return usesTls ? { ...options, tls: { ...tls, ca: tls?.ca ?? machineAuthorities() } } : options;
}
