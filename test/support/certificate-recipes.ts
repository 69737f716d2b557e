/** Certificates as users make them with OpenSSL and cfssl, and whether etcd and Quorate accept them between members. */
import { execFileSync } from "node:child_process";
import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** All PEM. */
export interface Made {
  readonly cert: string;
  readonly key: string;
}

export interface Files extends Made {
  readonly ca: string;
}

interface Order {
  readonly subject?: string;
  /** Self-signed without one. */
  readonly by?: Made;
  /** Lines of OpenSSL's configuration. Without any, the certificate has version 1. */
  readonly extensions?: readonly string[];
  readonly key?: string;
  readonly days?: number;
  readonly serial?: number;
  readonly options?: readonly string[];
}

const pem = (key: KeyObject, type: "pkcs8" | "pkcs1" | "sec1" = "pkcs8"): string =>
  key.export({ type, format: "pem" }).toString();
const ecKey = (namedCurve = "P-256"): KeyObject =>
  generateKeyPairSync("ec", { namedCurve }).privateKey;
export const rsaKey = (modulusLength: number): string =>
  pem(generateKeyPairSync("rsa", { modulusLength }).privateKey, "pkcs1");

const CA = ["basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign,cRLSign"];
const NAMES = "subjectAltName=IP:127.0.0.1,DNS:localhost";
const BOTH = "extendedKeyUsage=serverAuth,clientAuth";
const NO_KEY_ID = "authorityKeyIdentifier=none";
/** OpenSSL rejects it for servers and for clients, and reports it in the place of several other errors. */
const ODD = "nsCertType=email";

/** Runs `openssl` in a folder. */
export class Workshop {
  readonly #folder: string;
  #serial = 1;
  readonly root: Made;

  constructor(folder: string) {
    this.#folder = folder;
    mkdirSync(folder, { recursive: true });
    this.root = this.authority();
  }

  make({ subject = "member", by, extensions = [], days = 2, options = [], ...order }: Order): Made {
    const key = order.key ?? pem(ecKey());
    const file = (name: string, text: string): string => {
      writeFileSync(join(this.#folder, name), text);
      return name;
    };
    const own = file("own.key", key);
    const request = this.#openssl(["req", "-new", "-key", own, "-subj", `/CN=${subject}`], "");
    const cert = this.#openssl(
      [
        [
          "x509",
          "-req",
          "-days",
          `${days}`,
          "-set_serial",
          `${order.serial ?? this.#serial++}`,
          ...options,
        ],
        by === undefined ? ["-key", own] : ["-CA", file("by.pem", by.cert + by.key)],
        extensions.length === 0 ? [] : ["-extfile", file("extensions", extensions.join("\n"))],
      ].flat(),
      request,
    );
    return { cert, key };
  }

  authority(order: Order = {}): Made {
    return this.make({ subject: "root", extensions: CA, ...order });
  }

  /** A member's certificate with further extensions. Its issuer, by default the root, is trusted. */
  member(more: readonly string[] = [], order: Order = {}): Files {
    const { by = this.root } = order;
    return { ...this.make({ by, extensions: [NAMES, BOTH, ...more], ...order }), ca: by.cert };
  }

  /** A member's certificate below an intermediate CA, which its file contains. The root above is trusted. */
  below(intermediate: Order, more: readonly string[] = []): Files {
    const { by: root = this.root } = intermediate;
    const by = this.authority({ subject: "issuer", by: root, ...intermediate });
    const { cert, key } = this.member(more, { by });
    return { cert: cert + by.cert, key, ca: root.cert };
  }

  #openssl(args: readonly string[], input: string): string {
    return execFileSync("openssl", args, { cwd: this.#folder, input, stdio: "pipe" }).toString();
  }
}

type Recipe = (shop: Workshop) => Files;

/** Both accept these. */
export const ACCEPTED: Readonly<Record<string, Recipe>> = {
  "keyUsage without digitalSignature": (shop) =>
    shop.member(["keyUsage=keyEncipherment,dataEncipherment"], { key: rsaKey(2048) }),
  "nsCertType=client": (shop) => shop.member(["nsCertType=client"]),
  "nsCertType=server": (shop) => shop.member(["nsCertType=server"]),
  anyExtendedKeyUsage: (shop) =>
    shop.member([], { extensions: [NAMES, "extendedKeyUsage=anyExtendedKeyUsage"] }),
  "no extendedKeyUsage": (shop) => shop.member([], { extensions: [NAMES] }),
  "the subject of its CA": (shop) => shop.member([NO_KEY_ID], { subject: "root" }),
  "the subject of its intermediate CA": (shop) => shop.below({ subject: "member" }, [NO_KEY_ID]),
  "an intermediate CA with anyExtendedKeyUsage": (shop) =>
    shop.below({ extensions: [...CA, "extendedKeyUsage=anyExtendedKeyUsage"] }),
  "a root of version 1": (shop) => shop.member([ODD], { by: shop.authority({ extensions: [] }) }),
  "only its intermediate CA trusted": (shop) =>
    shop.member([ODD], { by: shop.authority({ subject: "issuer", by: shop.root }) }),
  "only itself trusted": (shop) => {
    const own = shop.member([ODD]);
    return { ...own, ca: own.cert };
  },
  "its own signature": (shop) => {
    const own = shop.make({ extensions: [NAMES, "keyUsage=digitalSignature"] });
    return { ...own, ca: own.cert };
  },
  "its chain in reverse order": (shop) => {
    const upper = shop.authority({ subject: "upper", by: shop.root });
    const lower = shop.authority({ subject: "lower", by: upper });
    const { cert, key } = shop.member([], { by: lower });
    return { cert: cert + shop.root.cert + upper.cert + lower.cert, key, ca: shop.root.cert };
  },
  "an expired twin of its CA in the bundle": (shop) => {
    const twin = shop.authority({ key: shop.root.key, days: -1 });
    return { ...shop.member(), ca: twin.cert + shop.root.cert };
  },
  "an expired twin of its intermediate CA in the bundle": (shop) => {
    const key = pem(ecKey());
    const twin = shop.authority({ subject: "issuer", by: shop.root, key, days: -1 });
    return { ...shop.below({ key }), ca: twin.cert + shop.root.cert };
  },
  "another CA of the same name in the bundle": (shop) => ({
    ...shop.member([NO_KEY_ID]),
    ca: shop.authority().cert + shop.root.cert + shop.authority().cert,
  }),
  "the serial of its CA before that was renewed": (shop) => ({
    ...shop.member(["authorityKeyIdentifier=keyid,issuer:always"]),
    ca: shop.authority({ key: shop.root.key }).cert,
  }),
  "a P-521 key in SEC 1": (shop) => shop.member([ODD], { key: pem(ecKey("P-521"), "sec1") }),
  "Ed25519 keys": (shop) => {
    const key = (): string => pem(generateKeyPairSync("ed25519").privateKey);
    return shop.member([ODD], { key: key(), by: shop.authority({ key: key() }) });
  },
  "its key in the same file": (shop) => {
    const { cert, key, ca } = shop.member();
    return { cert: key + cert, key: cert + key, ca };
  },
  "names within the constraints of its CA": (shop) =>
    shop.below({ extensions: [...CA, "nameConstraints=critical,permitted;DNS:localhost"] }),
};

/** Both reject these, for the reason. Most have a second, harmless flaw, which must not hide the first. */
export const REJECTED: Readonly<Record<string, readonly [Recipe, RegExp]>> = {
  "another CA of the trusted name": [
    (shop) => ({ ...shop.member([ODD, NO_KEY_ID], { by: shop.authority() }), ca: shop.root.cert }),
    /is from 'CN=root', which is not a trusted CA/,
  ],
  "its own signature and the name of the trusted CA": [
    (shop) => ({
      ...shop.authority({ extensions: [...CA, NAMES, ODD, NO_KEY_ID] }),
      ca: shop.root.cert,
    }),
    /not a trusted CA/,
  ],
  "a root of its own in its file": [
    (shop) => {
      const { cert, key, ca } = shop.member([ODD], { by: shop.authority() });
      return { cert: cert + ca, key, ca: shop.root.cert };
    },
    /not a trusted CA/,
  ],
  "an end in the past": [(shop) => shop.member([ODD], { days: -1 }), /expired at/],
  "an expired intermediate CA": [
    (shop) => shop.below({ days: -1 }, [ODD]),
    /the CA 'CN=issuer' expired at .*: reissue it/,
  ],
  "an expired root": [
    (shop) => {
      const own = shop.member([ODD], { by: shop.authority({ subject: "old", days: -1 }) });
      return { ...own, ca: own.ca + shop.root.cert };
    },
    /the CA 'CN=old' expired at/,
  ],
  "an issuer that is no CA": [
    (shop) => shop.below({ extensions: ["basicConstraints=CA:FALSE"] }, [ODD]),
    /'CN=issuer' may not issue certificates/,
  ],
  "an issuer of version 1": [
    (shop) => shop.below({ extensions: [] }, [ODD]),
    /'CN=issuer' may not issue certificates/,
  ],
  "a CA without keyCertSign": [
    (shop) => {
      const extensions = ["basicConstraints=CA:TRUE", "keyUsage=digitalSignature"];
      return shop.member([ODD], { by: shop.authority({ extensions }) });
    },
    /'CN=root' may not issue certificates/,
  ],
  "a path that is too long": [
    (shop) => {
      const by = shop.authority({ extensions: ["basicConstraints=CA:TRUE,pathlen:0"] });
      return shop.below({ by }, [ODD]);
    },
    /allows only 0 CAs below it/,
  ],
  "names outside the constraints of its CA": [
    (shop) => shop.below({ extensions: [...CA, "nameConstraints=permitted;DNS:other"] }, [ODD]),
    /'CN=issuer' has constraints/,
  ],
  "an unknown critical extension": [
    (shop) => shop.member([ODD, "1.2.3.4=critical,ASN1:NULL"]),
    /critical extensions/,
  ],
  "a usage for neither servers nor clients": [
    (shop) => shop.member([], { extensions: [NAMES, "extendedKeyUsage=codeSigning"] }),
    /is not for (server|client)s: reissue it with \1Auth/,
  ],
  "a CA for neither servers nor clients": [
    (shop) => shop.below({ extensions: [...CA, "extendedKeyUsage=codeSigning"] }),
    /the CA 'CN=issuer' is not for/,
  ],
  "a CA on the curve secp256k1": [
    (shop) => shop.below({ key: pem(ecKey("secp256k1")) }, [ODD]),
    /'CN=issuer' has a key of type secp256k1/,
  ],
  "an unknown CA on the curve secp256k1": [
    (shop) => ({
      ...shop.below({ key: pem(ecKey("secp256k1")), by: shop.authority() }),
      ca: shop.root.cert,
    }),
    /not a trusted CA/,
  ],
  "a CA that spells out its curve": [
    (shop) => {
      const { privateKey } = generateKeyPairSync("ec", {
        namedCurve: "P-256",
        paramEncoding: "explicit",
      });
      return shop.below({ key: pem(privateKey) });
    },
    /spells out its curve/,
  ],
  "a CA with a malformed extendedKeyUsage": [
    (shop) => {
      const issuer = { subject: "issuer", by: shop.root, key: pem(ecKey()) };
      const { cert, key } = shop.member([], { by: shop.authority(issuer) });
      const twin = shop.authority({ ...issuer, extensions: [...CA, "2.5.29.37=DER:0500"] });
      return { cert: cert + twin.cert, key, ca: shop.root.cert };
    },
    /has a malformed extension/,
  ],
  "a signature with SHA-1": [
    (shop) => shop.member([ODD], { options: ["-sha1"] }),
    /reissue it with .*SHA-256/,
  ],
};

/** Only etcd accepts these. */
export const TO_REISSUE: Readonly<Record<string, readonly [Recipe, RegExp]>> = {
  "an RSA key of 1024 bits": [
    (shop) => shop.member([], { key: rsaKey(1024) }),
    /reissue it with RSA of at least 2048 bits/,
  ],
  "a CA with an RSA key of 1024 bits": [
    (shop) => shop.member([], { by: shop.authority({ key: rsaKey(1024) }) }),
    /reissue it with RSA of at least 2048 bits/,
  ],
  "nsCertType below a CA with name constraints": [
    (shop) => shop.below({ extensions: [...CA, "nameConstraints=permitted;DNS:localhost"] }, [ODD]),
    /reissue the certificate 'CN=member' .* no nsCertType/,
  ],
};
