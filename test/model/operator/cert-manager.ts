/** cert-manager with an issuer that follows the documented rules of Vault or of a public CA (ACME). */
import { CERTIFICATE, CERTIFICATE_REQUEST, SECRET } from "../../../operator/kube/resources.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import { Company } from "./company.ts";
import { customKind } from "./fake-api/kinds.ts";
import type { Sandbox } from "./sandbox.ts";
import { NAMESPACE } from "./world.ts";

export interface CertificateSpec {
  readonly commonName?: string;
  readonly subject?: { readonly organizations?: readonly string[] };
  readonly duration?: string;
  readonly renewBefore?: string;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  readonly privateKey: { readonly algorithm: string; readonly size: number };
}

export interface Issuer {
  /** Why it does not sign this; null if it does. */
  refusal(spec: CertificateSpec): string | null;
  /** Whether it returns its CA beside the certificate. */
  readonly returnsCa: boolean;
}

const LOOK_MS = 1_000;

/** A role of Vault's PKI engine with allow_subdomains, and otherwise its defaults. */
export function vaultRole(allowedDomains: readonly string[]): Issuer {
  const isAllowed = (name: string): boolean =>
    name === "localhost" || allowedDomains.some((domain) => name.endsWith(`.${domain}`));
  return {
    returnsCa: true,
    refusal: ({ commonName, dnsNames, privateKey }) => {
      if (commonName === undefined)
        return 'the common_name field is required, or must be provided in a CSR with "use_csr_common_name" set to true, unless "require_cn" is set to false';
      if (privateKey.algorithm !== "RSA") return "role requires keys of type rsa";
      if (!isAllowed(commonName)) return `common name ${commonName} not allowed by this role`;
      const other = dnsNames.find((name) => !isAllowed(name));
      return other === undefined
        ? null
        : `subject alternate name ${other} not allowed by this role`;
    },
  };
}

/** A CA that the public trusts. cert-manager itself checks that the common name is among the others. */
export const publicCa: Issuer = {
  returnsCa: false,
  refusal: ({ commonName, dnsNames, ipAddresses }) => {
    if (commonName !== undefined && !dnsNames.includes(commonName))
      return "The CSR PEM requests a commonName that is not present in the list of dnsNames or ipAddresses";
    const other = [...ipAddresses, ...dnsNames].find((name) => !name.endsWith(".example.com"));
    return other === undefined
      ? null
      : `Cannot issue for "${other}": Domain name does not end with a valid public suffix (TLD)`;
  },
};

export class CertManager {
  readonly company: Company = new Company();
  readonly #sandbox: Sandbox;
  readonly #issuer: Issuer;

  constructor(sandbox: Sandbox, issuer: Issuer) {
    this.#sandbox = sandbox;
    this.#issuer = issuer;
    sandbox.api.store.register(customKind(CERTIFICATE));
    sandbox.api.store.register({ ...customKind(CERTIFICATE_REQUEST), status: false });
    this.#look();
  }

  #look(): void {
    const { api, time } = this.#sandbox;
    for (const certificate of api.store.all(CERTIFICATE)) this.#answer(certificate);
    time.after(LOOK_MS, () => this.#look());
  }

  #answer({ metadata, ...rest }: KubeObject): void {
    const { api } = this.#sandbox;
    const { spec } = rest as unknown as { spec: CertificateSpec };
    const refusal = this.#issuer.refusal(spec);
    if (refusal !== null) {
      this.#refuse(metadata, refusal);
      return;
    }
    if (api.store.get(SECRET, { namespace: NAMESPACE, name: metadata.name }) !== null) return;
    const { "ca.crt": ca = "", ...pair } = this.company.sign([
      ...spec.dnsNames,
      ...spec.ipAddresses,
    ]);
    const texts = this.#issuer.returnsCa ? { ...pair, "ca.crt": ca } : pair;
    this.company.put(this.#sandbox, metadata.name, texts);
  }

  /** One request for each generation of the Certificate. */
  #refuse({ name, uid = "", generation = 1 }: KubeObject["metadata"], message: string): void {
    const { store } = this.#sandbox.api;
    const ref = { namespace: NAMESPACE, name: `${name}-${generation}` };
    if (store.get(CERTIFICATE_REQUEST, ref) !== null) return;
    const owner = { apiVersion: "cert-manager.io/v1", kind: "Certificate", name, uid };
    const condition = { type: "Ready", status: "False", reason: "Failed", message };
    const request = {
      apiVersion: "cert-manager.io/v1",
      kind: "CertificateRequest",
      metadata: { ...ref, ownerReferences: [owner] },
      status: { conditions: [condition] },
    };
    store.create(CERTIFICATE_REQUEST, request, "cert-manager");
  }
}
