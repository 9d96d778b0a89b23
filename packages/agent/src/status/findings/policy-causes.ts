import type { PolicyFinding } from "../items/status-items.ts";
import { listed, verb } from "./finding.ts";

interface PolicyCause {
  readonly headline: string;
  readonly lines: readonly string[];
  /** A shorter form of the lines. */
  readonly summary?: string;
}

/** Groups a policy's diagnostics by their cause, and names its files as the operator knows them. */
export function policyCauses(findings: readonly PolicyFinding[]): readonly PolicyCause[] {
  const parsed = findings.map(({ code, place, severity, message, guest = "", disk }) => {
    const line = `${place.replace(/^.*\/pushed-policy\/files\/\w+\//, "")}: ${severity}: ${message}`;
    const store = code === "DISK_NO_FENCE" ? disk?.replace(/(?<!^|^\/dev)\/[^/]*$/, "") : undefined;
    return { code, message, line, guest, store };
  });
  return [...Map.groupBy(parsed, ({ code, store }) => `${code} ${store}`).values()].map((same) => {
    const { store, message, line = "" } = same[0] ?? {};
    const guests = same.map(({ guest }) => guest);
    if (store === undefined)
      return {
        headline: `${same.length === 1 ? "Policy" : `Policy, in ${same.length} places`}: ${message}`,
        lines: same.map((each) => each.line),
      };
    const headline = `${store} has no fence against the late writes of a lost host`;
    return {
      headline,
      summary: `${headline}, which can damage ${listed(guests)}; see docs/fencing.md`,
      lines: [
        same.length === 1
          ? line
          : `${line}. The same holds for the ${verb(guests.slice(1), "disk", "disks")} of ${listed(guests.slice(1))}`,
      ],
    };
  });
}
