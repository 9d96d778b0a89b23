export interface HostsEntry {
  readonly address: string;
  /** The canonical name first, then its aliases. */
  readonly names: readonly string[];
}

export function parseHostsFile(text: string): readonly HostsEntry[] {
  return text.split("\n").flatMap((line) => {
    const [address, ...names] = (line.split("#", 1)[0] ?? "").trim().split(/\s+/);
    return address === undefined || address === "" || names.length === 0 ? [] : [{ address, names }];
  });
}

export function ownNames(entries: readonly HostsEntry[], ownAddresses: ReadonlySet<string>): readonly string[] {
  return [...new Set(entries.filter(({ address }) => ownAddresses.has(address)).flatMap(({ names }) => names))];
}

/** DNS is not queried, because an unreachable server would delay every command by seconds. */
export function qualifiedName(hostName: string, entries: readonly HostsEntry[]): string | undefined {
  if (hostName.includes(".")) return hostName;
  const wanted = hostName.toLowerCase();
  return entries
    .filter(({ names }) => names.some((name) => name.toLowerCase().split(".", 1)[0] === wanted))
    .flatMap(({ names }) => names)
    .find((name) => name.toLowerCase().startsWith(`${wanted}.`));
}
