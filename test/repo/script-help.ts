/** Prints the usage and exits if the command line asks for help. A script calls this before it does anything. */
export function exitOnHelp(usage: string): void {
  if (!process.argv.slice(2).some((word) => word === "--help" || word === "-h")) return;
  console.log(usage);
  process.exit(0);
}
