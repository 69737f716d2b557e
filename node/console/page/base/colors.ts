/** The colors of series and tiles. They are the same in both themes, since a canvas cannot follow the style sheet. */
const COLORS = [
  "#5b7cfa",
  "#14b8a6",
  "#e8a020",
  "#c068e8",
  "#38a8e8",
  "#ec6a9c",
  "#7cb342",
  "#f0803c",
];

export function colorAt(index: number): string {
  return COLORS[index % COLORS.length] ?? "gray";
}
