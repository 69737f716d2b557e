/** A stored value as people see it. */

/** How the value is stored. The Kubernetes formats are shown as YAML. */
export type ValueFormat =
  | "text"
  | "json"
  | "binary"
  | "kubernetes-protobuf"
  | "kubernetes-json"
  | "kubernetes-cbor"
  | "encrypted";

export interface ShownValue {
  readonly format: ValueFormat;
  /** Lines that cannot control a terminal, without a final line break. */
  readonly text: string;
  /** The size of the stored value. */
  readonly bytes: number;
  /** Whether `text` is only the beginning. */
  readonly isCut: boolean;
  /** Whether the content of a Secret is left out. A change of that content then does not show in `text`. */
  readonly isHidden: boolean;
  /** The Kubernetes field manager with the latest change of the object, such as "kubectl-edit". */
  readonly manager: string | null;
  /** What `text` leaves out or could not decode, as sentences. */
  readonly gaps: readonly string[];
}

export interface ValueOptions {
  readonly showsSecrets?: boolean;
}

/** The form in which a user can write an old value back. */
export type Applicable =
  /** A whole Kubernetes object as YAML for `kubectl apply`, with a final line break. `notes` are sentences for standard error. */
  | { readonly kind: "manifest"; readonly text: string; readonly notes: readonly string[] }
  /** Not a value of Kubernetes: its bytes are what `put` needs. */
  | { readonly kind: "raw" }
  /** Encrypted, damaged, of an unknown kind, or a Secret that was not asked for. `reason` is a sentence. */
  | { readonly kind: "unavailable"; readonly reason: string };
