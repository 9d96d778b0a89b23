/** One line of hosts(5). */
export interface HostsEntry {
  readonly address: string;
  /** The canonical name first, then its aliases. */
  readonly names: readonly string[];
}

/** Parses hosts(5): each line has an address and names, separated by whitespace; `#` begins a comment. */
export function parseHostsFile(text: string): readonly HostsEntry[] {
  return text.split("\n").flatMap((line) => {
    const [address, ...names] = (line.split("#", 1)[0] ?? "").trim().split(/\s+/);
    return address === undefined || address === "" || names.length === 0 ? [] : [{ address, names }];
  });
}

/** The names that the hosts file gives this host's own addresses, each once, in file order. */
export function ownNames(entries: readonly HostsEntry[], ownAddresses: ReadonlySet<string>): readonly string[] {
  return [...new Set(entries.filter(({ address }) => ownAddresses.has(address)).flatMap(({ names }) => names))];
}

/**
 * Returns the fully qualified name of a host: the host name itself if it contains a dot, otherwise the matching dotted
 * name in the hosts file. DNS is not queried, because an unreachable server would delay every command by seconds.
 */
export function qualifiedName(hostName: string, entries: readonly HostsEntry[]): string | undefined {
  if (hostName.includes(".")) return hostName;
  const wanted = hostName.toLowerCase();
  return entries
    .filter(({ names }) => names.some((name) => name.toLowerCase().split(".", 1)[0] === wanted))
    .flatMap(({ names }) => names)
    .find((name) => name.toLowerCase().startsWith(`${wanted}.`));
}
