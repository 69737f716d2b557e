/** Takes the place of `src/backend/level/verify.ts`: the simulated store has no files. */
export async function* verifyFiles(): AsyncGenerator<number, void> {}
