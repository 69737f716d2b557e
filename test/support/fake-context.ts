/** Turns one object with fakes into the context of a part. The object also serves as the context's replica. */
export function fakeContext(fakes: object): never {
  return Object.assign(fakes, { replica: fakes }) as never;
}
