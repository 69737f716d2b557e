/** Takes the place of `node/replica/storage/page-cache.ts`: a simulated descriptor means nothing to the kernel. */
export async function dropFromCache(): Promise<void> {}
