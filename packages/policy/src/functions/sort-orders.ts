/** As observed in CFEngine, items invalid for the order come first, sorted lexically, and equal items are reversed. */

export const sortings = ["lex", "int", "real", "IP", "ip", "MAC", "mac"] as const;

type Rank = (text: string) => number | string | undefined;

const ranks: Readonly<Record<string, Rank>> = {
  // Suffixes are ignored, so 2k sorts before 3.
  int: leadingNumber,
  real: leadingNumber,
  IP: addressRank,
  ip: addressRank,
  MAC: macRank,
  mac: macRank,
};

export function sorted(items: readonly string[], order: string): readonly string[] {
  const rank = ranks[order];
  if (rank === undefined) return [...items].sort(compare);
  return items
    .map((text, index) => ({ text, index, rank: rank(text) }))
    .sort((left, right) => {
      if (left.rank === undefined && right.rank === undefined) return compare(left.text, right.text);
      if (left.rank === undefined || right.rank === undefined) return left.rank === undefined ? -1 : 1;
      return compare(left.rank, right.rank) || right.index - left.index;
    })
    .map(({ text }) => text);
}

function compare<T extends string | number>(left: T, right: T): number {
  return left < right ? -1 : left > right ? 1 : 0;
}

function leadingNumber(text: string): number | undefined {
  const number = Number.parseFloat(text);
  return Number.isNaN(number) ? undefined : number;
}

/** IPv4 addresses sort before IPv6 addresses. */
function addressRank(text: string): string | undefined {
  const parts = /^\d{1,3}(?:\.\d{1,3}){3}$/.test(text) ? text.split(".") : [];
  if (parts.length > 0) {
    return parts.every((part) => Number(part) < 256)
      ? `4${parts.map((part) => part.padStart(3, "0")).join("")}`
      : undefined;
  }
  if (!/^[0-9a-f:]{2,39}$/i.test(text) || !text.includes(":")) return undefined;
  const [head = "", tail] = text.toLowerCase().split("::");
  const groups = (part: string) => (part === "" ? [] : part.split(":"));
  const missing = tail === undefined ? 0 : 8 - groups(head).length - groups(tail).length;
  const all = [...groups(head), ...Array.from({ length: Math.max(0, missing) }, () => "0"), ...groups(tail ?? "")];
  return `6${all.map((group) => group.padStart(4, "0")).join("")}`;
}

function macRank(text: string): string | undefined {
  return /^[0-9a-f]{2}(?::[0-9a-f]{2}){5}$/i.test(text) ? text.toLowerCase() : undefined;
}
