/** Takes the place of `node/server/warm-up.ts`: simulated processes share their compiled code. */
export async function warmUp(): Promise<void> {}
