const UNITS = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];

/** A size as etcd's tools print it, in powers of 1000: `2.1 GB`. */
export function sizeText(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;
  const power = Math.floor(Math.log(bytes) / Math.log(1000));
  const value = Math.floor((bytes / 1000 ** power) * 10 + 0.5) / 10;
  return `${value < 10 ? value.toFixed(1) : halfEven(value)} ${UNITS[power] ?? ""}`;
}

/** Go's `%.0f`: halves are rounded to the even neighbor. */
function halfEven(value: number): number {
  const rounded = Math.round(value);
  return value % 1 === 0.5 && rounded % 2 === 1 ? rounded - 1 : rounded;
}
