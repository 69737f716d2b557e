/** The flags with which `quorate ctl` and the archiver log in and use TLS. They have the names of etcdctl's flags. */
import * as flag from "./flag.ts";

export const CREDENTIAL_FLAGS = {
  user: flag.text(
    "",
    "user to log in as, written as name[:password]; the command prompts for the password if none is given",
  ),
  password: flag.text("", "the password of --user"),
  "auth-jwt-token": flag.text(
    "",
    "JSON Web Token to authenticate with, instead of --user and --password",
  ),
  cacert: flag.text(null, "file with the certificate authorities of the members (PEM)"),
  cert: flag.text(null, "file with the client certificate (PEM)"),
  key: flag.text(null, "file with the key of --cert (PEM)"),
  "insecure-skip-tls-verify": flag.boolean(
    false,
    "accept any certificate of a member; for tests only",
  ),
  "insecure-transport": flag.boolean(
    true,
    "allow connections without TLS; if false, also use TLS for endpoints without https://",
  ),
};

export type CredentialFlags = flag.FlagValues<typeof CREDENTIAL_FLAGS>;

interface PemFile {
  readonly file: string;
}

interface TlsFiles {
  readonly ca: PemFile | undefined;
  readonly cert: PemFile | undefined;
  readonly key: PemFile | undefined;
  readonly insecureSkipVerify: boolean;
}

/** Returns undefined if neither the flags nor the endpoints ask for TLS. */
export function tlsFilesOf(
  flags: CredentialFlags,
  endpoints: readonly string[],
): TlsFiles | undefined {
  const files = [flags.cacert, flags.cert, flags.key];
  const isRequired = !flags["insecure-transport"] || endpoints.some((one) => /^https:/i.test(one));
  if (!isRequired && files.every((file) => file === null)) return undefined;
  const [ca, cert, key] = files.map((file) => (file === null ? undefined : { file }));
  return { ca, cert, key, insecureSkipVerify: flags["insecure-skip-tls-verify"] };
}

/** Returns undefined without a user. The password is null if the flags have none. */
export function loginOf({
  user,
  password,
}: CredentialFlags): { readonly name: string; readonly password: string | null } | undefined {
  if (user === "") return undefined;
  if (password !== "") return { name: user, password };
  const colon = user.indexOf(":");
  return colon < 0
    ? { name: user, password: null }
    : { name: user.slice(0, colon), password: user.slice(colon + 1) };
}
