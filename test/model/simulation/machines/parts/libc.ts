/** Takes the place of `src/process/libc.ts`: the C library would act on the real process. */
export function openLibc(): never {
  throw new Error("a simulated machine has no C library");
}
