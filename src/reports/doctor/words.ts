/** Formats figures and lists for use within sentences. */

/** Such as "1 call" or "2,100 calls". */
export function counted(count: number, noun: string): string {
  return `${count.toLocaleString("en-US")} ${noun}${count === 1 ? "" : "s"}`;
}

/** Lists the names in sorted order, each once: "a, b, and c". */
export function list(names: readonly string[]): string {
  return new Intl.ListFormat("en-US").format([...new Set(names)].toSorted());
}

/** Names a client at the start of a sentence. The address and the user may be empty, since only root sees them. */
export function clientText(client: { readonly address: string; readonly user: string }): string {
  const { address, user } = client;
  return `${address === "" ? "A client" : `The client at ${address}`}${user && ` (user ${user})`}`;
}
