/** Reads the issuer and the subject of a certificate. */
import { assertDefined } from "../base/assert.ts";
import { contextTag, readAll, readOne } from "./der.ts";

/** Returns the encoded names in a certificate (DER). */
export function namesOf(der: Uint8Array): Readonly<Record<"issuer" | "subject", Uint8Array>> {
  const [body] = readAll(readOne(der).content);
  const fields = readAll(assertDefined(body, "a certificate has a body").content);
  // The body begins with: version (optional, with the tag [0]), serial, algorithm, issuer, validity, subject.
  const hasVersion = fields[0]?.tag === contextTag(0, true);
  const [, , issuer, , subject] = fields.slice(hasVersion ? 1 : 0);
  return {
    issuer: assertDefined(issuer, "a certificate has an issuer").whole,
    subject: assertDefined(subject, "a certificate has a subject").whole,
  };
}
