/** Decides whether a script that was written for the release could tell this code's result from the release's. */

export interface Outcome {
  readonly exit: number;
  /** The parsed standard output. Undefined unless it is JSON. */
  readonly json: unknown;
  /** The contents of each file in the guests' storage, by path. */
  readonly files: Readonly<Record<string, string>>;
  /** The state of each active domain, by `HOST/NAME`. */
  readonly domains: Readonly<Record<string, string>>;
}

export interface Difference {
  /** `exit`, or a path that begins with `json`, `files` or `domains`. */
  readonly at: string;
  readonly released: unknown;
  readonly current: unknown;
}

/** Fields of which only the type is compared. */
const unstableFields = [
  // Sentences may be reworded.
  /\.(reason|\w+_reason|message|remedy|text|explanation|conclusion|title|headline|what_to_do|degraded)$/,
  // Measurements differ from run to run.
  /\.(\w*age|up|uptime|remaining|duration|clock_offset|quarantine|round_trip)_seconds$/,
  /\.(\w*(free|used)_bytes|cpu_percent|pid|generation|serial|extensions)$/,
  // Each fleet has its own.
  /\.(release|fleetKey|fingerprint)$/,
];

/** Lists whose length and order depend on timing, and whose items are paired by their codes. */
const timedLists = /\.events$|^EventList\.items$/;

/** The number of sentences in a job's log or a finding depends on timing. */
const isSentence = (item: unknown, field: string) => /\.(log|lines)$/.test(field) && typeof item === "string";

/** Replaces the times and random identifiers in a text, so that their format is still compared. */
export function withPlaceholders(text: string): string {
  return text
    .replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, "TIME")
    .replace(/\b[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}\b/g, "UUID")
    .replace(/\b[\da-f]{2}(:[\da-f]{2}){5}\b/g, "MAC")
    .replace(/berth-fleet-\w+/g, "FLEET")
    .replace(/(?<=_)[\da-f]{6}$/, "HEX")
    .replace(/(?<=unreachable )[\dms ]+/, "PERIOD")
    .replace(/\b12D3Koo\w+/g, "PEER")
    .replace(/\b[\da-f]{8,}\b/g, "HEX");
}

export function compare(released: Outcome, current: Outcome): Difference[] {
  const results =
    released.exit === current.exit
      ? compareJson(released.json, current.json, "json", String(fieldOf(released.json, "kind")))
      : [{ at: "exit", released: released.exit, current: current.exit }];
  const states = (["files", "domains"] as const).flatMap((part) =>
    Object.keys({ ...released[part], ...current[part] })
      .filter((name) => released[part][name] !== current[part][name])
      .map((name) => ({ at: `${part} ${name}`, released: released[part][name], current: current[part][name] })),
  );
  return [...results, ...states];
}

export function differenceText({ at, released, current }: Difference): string {
  const show = (value: unknown) => JSON.stringify(value) ?? "absent";
  return `${at}: ${show(released)} -> ${show(current)}`;
}

const typeOf = (value: unknown) => (value === null ? "null" : Array.isArray(value) ? "array" : typeof value);
const fieldOf = (value: unknown, name: string) => (value as Record<string, unknown> | null | undefined)?.[name];

/** @param field the document's kind and the names that lead to the value, such as `GuestList.items.name` */
function compareJson(released: unknown, current: unknown, at: string, field: string, typesOnly = false): Difference[] {
  const difference = [{ at, released, current }];
  if (typeOf(released) !== typeOf(current)) return difference;
  if (Array.isArray(released) && Array.isArray(current)) {
    if (field.endsWith(".features")) return released.every((item) => current.includes(item)) ? [] : difference;
    if (timedLists.test(field)) return compareTimedLists(released, current, at, field);
    const [before = [], now = []] = [released, current].map((list) => list.filter((item) => !isSentence(item, field)));
    if (before.length !== now.length) return difference;
    return before.flatMap((item, index) => compareJson(item, now[index], `${at}[${index}]`, field, typesOnly));
  }
  if (typeof released === "object" && released !== null)
    return Object.entries(released).flatMap(([name, value]) =>
      compareJson(value, fieldOf(current, name), `${at}.${name}`, `${field}.${name}`, typesOnly),
    );
  if (typesOnly || unstableFields.some((pattern) => pattern.test(field))) return [];
  const stable = (value: unknown) => (typeof value === "string" ? withPlaceholders(value) : value);
  return stable(released) === stable(current) ? [] : difference;
}

/** For each code that both lists have, some pair of items must agree in fields and types. */
function compareTimedLists(released: unknown[], current: unknown[], at: string, field: string) {
  const counterparts = Map.groupBy(current, (item) => fieldOf(item, "code"));
  const shared = [...Map.groupBy(released, (item) => fieldOf(item, "code"))].filter(([id]) => counterparts.has(id));
  if (released.length > 0 && shared.length === 0) return [{ at, released, current }];
  return shared.flatMap(([id, items]) =>
    items
      .flatMap(
        (item) => counterparts.get(id)?.map((each) => compareJson(item, each, `${at}[${id}]`, field, true)) ?? [],
      )
      .reduce((best, next) => (next.length < best.length ? next : best)),
  );
}
