/** Tells which keys of a configuration file are meant to protect a member, even if they are misspelled. */
import { editDistance } from "../../../src/base/nearest.ts";

const SECURITY_WORD =
  /secur|transport|ca-?file|cert|tls|ssl|cipher|auth|bcrypt|crl|trust|allowed|whitelist|allowlist|cors|passw|grpc.gateway|listen|\b(ca|key)\b/;
/** A key counts as a misspelling of a flag if at most this share of the letters differs. */
const MISSPELLED_SHARE_MAX = 1 / 3;

/** Returns whether the key `path` looks like a security setting. `nearest` is the flag that is most similar to its last part. */
export function isAboutSecurity(path: string, nearest: string): boolean {
  const written = path.toLowerCase().replaceAll("_", "-");
  if (SECURITY_WORD.test(written)) return true;
  const key = written.slice(written.lastIndexOf(".") + 1);
  const names = [nearest, nearest.replace(/^(peer|client|discovery)-/, "")];
  return (
    SECURITY_WORD.test(nearest) &&
    names.some((name) => editDistance(key, name) <= Math.ceil(name.length * MISSPELLED_SHARE_MAX))
  );
}
