import type { IncidentItem } from "../items/site-items.ts";

/** The form in which both notifications and `berth events --incidents` show an incident. */
export function incidentLines({ title, start, steps }: IncidentItem): string[] {
  const offset = (at: string) => `+${((Date.parse(at) - Date.parse(start)) / 1_000).toFixed(1)} s`.padStart(10);
  return [
    `${start.slice(0, 19).replace("T", " ")} UTC: ${title}`,
    ...steps.map(({ at, text }) => `${offset(at)}  ${text}`),
  ];
}
