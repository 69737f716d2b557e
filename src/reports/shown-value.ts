/** The types that describe a stored value after `value.ts` has decoded it, for `quorate ctl` and the console. */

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
  /** The text to show. It is safe to print, since it has no control sequences of a terminal, and it has no final line break. */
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

/** An old value in the form in which a user can write it back to the cluster, or the reason why there is no such form. */
export type Applicable =
  /** A whole Kubernetes object as YAML for `kubectl apply`, with a final line break. `notes` are sentences for standard error. */
  | { readonly kind: "manifest"; readonly text: string; readonly notes: readonly string[] }
  /** Not a value of Kubernetes: its bytes are what `put` needs. */
  | { readonly kind: "raw" }
  /** The value is encrypted, damaged, of an unknown kind, or a Secret while `showsSecrets` is off. `reason` is a sentence. */
  | { readonly kind: "unavailable"; readonly reason: string };
