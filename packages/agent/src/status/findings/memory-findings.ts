import { formatSize } from "@berth/model";
import { atMost, type FindingInput, type FindingResult, listed, verb } from "./finding.ts";

export function noSpareCapacity({ status }: FindingInput): FindingResult | undefined {
  const short = status.hosts.flatMap(({ name, no_room_for: lack }) => (lack === undefined ? [] : [{ name, ...lack }]));
  const lines = short.map(({ name, guests, largest, largest_bytes: bytes }) => {
    return `if ${name} fails, ${largest} (${sizeText(bytes)}) ${guests === 1 ? "fits" : `and ${guests - 1} more fit`} on no other host`;
  });
  const [first] = short;
  return (
    first && {
      headline: `Not enough memory: ${lines[0]}`,
      lines: atMost(lines),
      command: `berth plan --without ${first.name}`,
    }
  );
}

/** If all guests of an overcommitted host use their memory, the kernel kills one of them. */
export function overcommitted({ status }: FindingInput): FindingResult | undefined {
  const over = status.hosts.flatMap(({ name, overbooked }) =>
    overbooked === undefined ? [] : [{ name, ...overbooked }],
  );
  if (over.length === 0) return undefined;
  return {
    headline: `${listed(over.map(({ name }) => name))} ${verb(over, "has", "have")} overcommitted memory`,
    lines: atMost(
      over.map(({ name, promised_bytes: promised, capacity_bytes: capacity }) => {
        return `${name}: guests are assigned ${sizeText(promised)}, but its capacity is ${sizeText(capacity)}`;
      }),
    ),
    command: "berth balance --dry-run",
  };
}

function sizeText(bytes: number): string {
  return formatSize(bytes, { unitMin: "MiB", unitMax: "GiB" });
}
