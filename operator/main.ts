/**
 * Entry point: `quorate-operator FLAGS` runs the operator, `quorate-operator transfer …` runs in the Jobs of backups, and
 * `quorate-operator archive …` archives a cluster continuously.
 */
const [command, ...rest] = process.argv.slice(2);
if (command === "transfer") {
  const { main } = await import("../src/backup/transfer/main.ts");
  await main(rest);
} else if (command === "archive") {
  const { main } = await import("../src/backup/archive/main.ts");
  await main(rest);
} else {
  const { main } = await import("./process.ts");
  await main(process.argv.slice(2));
}
