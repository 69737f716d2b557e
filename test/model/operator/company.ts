/** An external CA that signs certificates for the modeled cluster. */
import { SECRET } from "../../../operator/kube/resources.ts";
import type { Secret } from "../../../operator/cluster/model/kube-types.ts";
import { CertificateAuthority } from "../../../src/x509/authority.ts";
import type { Sandbox } from "./sandbox.ts";
import { NAMESPACE } from "./world.ts";

export const YEAR: { readonly notBefore: Date; readonly notAfter: Date } = {
  notBefore: new Date(Date.UTC(2025, 0, 1)),
  notAfter: new Date(Date.UTC(2035, 0, 1)),
};
export const NAMES: readonly string[] = [
  "*.kv-peers.data.svc.cluster.local",
  "*.kv-peers.data.svc",
  "kv-client.data.svc",
];

/** An external CA that creates and updates Secrets with its certificates. */
export class Company {
  readonly #authority = CertificateAuthority.create("company", YEAR);
  readonly certificate: string = this.#authority.certificate;

  sign(names: readonly string[] = NAMES, validity: typeof YEAR = YEAR): Record<string, string> {
    const order = { commonName: null, names, uses: ["server", "client"] } as const;
    const { certificate, key } = this.#authority.issue({ ...order, ...validity });
    return { "tls.crt": certificate, "tls.key": key, "ca.crt": this.certificate };
  }

  /** The Secret of a new intermediate CA, as cert-manager writes it. */
  intermediate(): Record<string, string> {
    const order = { commonName: "department", names: [], uses: ["authority"] } as const;
    const { certificate, key } = this.#authority.issue({ ...order, ...YEAR });
    return { "tls.crt": certificate, "tls.key": key, "ca.crt": this.certificate };
  }

  put({ api }: Sandbox, name: string, texts: Record<string, string> = this.sign()): void {
    const data = Object.fromEntries(
      Object.entries(texts).map(([key, text]) => [key, Buffer.from(text).toString("base64")]),
    );
    const secret = { apiVersion: "v1", kind: "Secret", metadata: { name, namespace: NAMESPACE } };
    if (api.store.get(SECRET, { namespace: NAMESPACE, name }) === null)
      api.store.create(SECRET, { ...secret, data } as Secret, "company");
    else api.store.mergePatch(SECRET, { namespace: NAMESPACE, name }, { data }, "company");
  }
}

/** The text under `key` in a Secret; empty if there is none. */
export function textOf({ api }: Sandbox, name: string, key: string): string {
  const secret = api.store.get(SECRET, { namespace: NAMESPACE, name }) as Secret | null;
  return Buffer.from(secret?.data?.[key] ?? "", "base64").toString();
}
