import { atMost, type FindingInput, type FindingResult, listed, verb } from "./finding.ts";

export function overdueBackups({ status: { backups } }: FindingInput): FindingResult | undefined {
  const { guests = [], problems = [] } = backups ?? {};
  const late = guests.filter(({ state }) => state === "overdue" || state === "failed");
  if (late.length + problems.length === 0) return undefined;
  const names = late.map(({ guest }) => guest);
  return {
    headline:
      late.length > 0
        ? `${listed(names)} ${verb(names, "lacks", "lack")} a current backup`
        : `The backup directory cannot be used on ${listed(problems.map(({ host }) => host))}`,
    lines: atMost([
      ...problems.map(({ host, reason }) => `${host}: ${reason}`),
      ...late.map(({ guest, last_at: last, reason }) => {
        const age = last === null ? "has no backup" : `was last backed up at ${last.replace(/\.\d+/, "")}`;
        return `${guest} ${age}${reason === null ? "" : `: ${reason}`}`;
      }),
    ]),
    command: "berth backup list",
    guests: names,
  };
}

export function damagedBackups({ status: { backups } }: FindingInput): FindingResult | undefined {
  const damaged = backups?.guests.filter(({ damage }) => damage !== null) ?? [];
  const names = damaged.map(({ guest }) => guest);
  if (names.length === 0) return undefined;
  return {
    headline: `${listed(names)} ${verb(names, "has a damaged backup", "have damaged backups")}`,
    lines: atMost(damaged.map(({ guest, damage }) => `${guest} ${damage}`)),
    command: "berth backup list",
    guests: names,
    isQuiet: damaged.every(({ damage_replaced: isReplaced }) => isReplaced),
  };
}

export function exposedBackups({ status: { backups } }: FindingInput): FindingResult | undefined {
  const hosts = backups?.exposed_on ?? [];
  if (hosts.length === 0) return undefined;
  return {
    headline: `Other users of ${listed(hosts)} can read the backups`,
    lines: ["The backup directory has the guests' disks, and lets other users than root read them."],
    command: "berth backup setup --help",
  };
}
