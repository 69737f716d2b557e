/** Provides the certificate authorities that verify a server if no flag names any. */
import type { ClientOptions } from "../../src/client/client.ts";

/**
 * As PEM: those of Node.js, and as in Go those of the operating system, which SSL_CERT_FILE and SSL_CERT_DIR may replace.
 * Companies install their own CA there.
 */
export function machineAuthorities(): string {
  // A command that makes no connection starts sooner without this module.
  const { getCACertificates } = process.getBuiltinModule("node:tls");
  return [...new Set([...getCACertificates("default"), ...getCACertificates("system")])].join("\n");
}

/** Adds them to the options of a client that uses TLS without a CA of its own. */
export function withMachineAuthorities(options: ClientOptions): ClientOptions {
  const { endpoints, tls } = options;
  // Options for TLS would also turn it on for endpoints without a scheme.
  const usesTls = tls !== undefined || endpoints.every((url) => /^https:/i.test(url));
  return usesTls ? { ...options, tls: { ...tls, ca: tls?.ca ?? machineAuthorities() } } : options;
}
