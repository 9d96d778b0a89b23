/** The top of the page: whether all guests run, whether they would survive a lost host, and what needs attention. */
import { listed, reachesQuorum } from "../../status/findings/finding.ts";
import type { FindingItem } from "../../status/items/status-items.ts";
import type { Survival } from "../../status/views/survival.ts";
import { commandBox, type Tone } from "./components.ts";
import { linkTo } from "./data-table.ts";
import { counted, html, icon, type Markup, type Part, prose } from "./markup.ts";
import { isOffOnPurpose, type PageFacts } from "./page-facts.ts";

type Level = FindingItem["level"] | "well";

const levels: Readonly<Record<Level, { readonly label: string; readonly sign: string; readonly tone: Tone }>> = {
  now: { label: "Action required", sign: "✕", tone: "danger" },
  itself: { label: "Recovering automatically", sign: "◐", tone: "info" },
  today: { label: "Needs attention", sign: "▲", tone: "warning" },
  note: { label: "Information", sign: "✓", tone: "info" },
  well: { label: "All is well", sign: "✓", tone: "success" },
};
/** Lines shown per finding. `berth status` shows all of them. */
const linesMax = 5;

/** The most important part comes first, because browsers truncate tab titles. */
export function pageTitle({ first, status: { fleet } }: PageFacts): string {
  return `${levels[first?.level ?? "well"].sign} ${first?.headline ?? levels.well.label}, ${fleet}`;
}

export function verdict(facts: PageFacts): Markup {
  return html`<section id="verdict" aria-label="Summary" aria-live="polite" data-part>${running(facts)}${surviving(facts)}${attention(facts)}</section>`;
}

function answer(level: Level, title: string, detail: Part): Markup {
  return html`<div class="pf-v6-c-alert pf-m-inline pf-m-${levels[level].tone}"><div class="pf-v6-c-alert__icon">${icon(level)}</div><h2 class="pf-v6-c-alert__title">${title}</h2><p class="pf-v6-c-alert__description">${detail}</p></div>`;
}

const share = (some: number, all: number) => (some === all && all > 1 ? "All" : `${some.toLocaleString("en")} of`);
const namesOf = (copies: readonly { readonly name: string }[]) => new Set(copies.map(({ name }) => name));

function running({ copies, status, first }: PageFacts): Markup {
  const wanted = namesOf(copies.filter((copy) => !isOffOnPurpose(copy)));
  const up = namesOf(copies.filter(({ state }) => state === "running"));
  const [missing, off] = [[...wanted].filter((name) => !up.has(name)), namesOf(copies).size - wanted.size];
  // The guests that a host without a quorum misses may all run on the other side of a partition.
  const isCutOff = missing.length > 0 && !reachesQuorum(status);
  const title =
    wanted.size === 0
      ? "No guest is meant to run"
      : `${share(up.size, wanted.size)} ${counted(wanted.size, "guest")} ${isCutOff ? `seen running from ${status.host}` : "running"}`;
  if (status.guests.duplicates.length > 0)
    return answer("now", title, `On several hosts: ${listed(status.guests.duplicates)}`);
  if (missing.length > 0)
    return answer(first?.level === "now" ? "now" : "today", title, `Not seen running: ${listed(missing)}`);
  const hosts = `${status.hosts.filter(({ state }) => state === "up").length} of ${counted(status.hosts.length, "host")} up`;
  return answer("well", title, `${hosts}${off === 0 ? "" : `; ${counted(off, "guest")} off on purpose`}`);
}

function surviving({ survival, query }: PageFacts): Markup {
  const byVerdict = Map.groupBy(survival.keys(), (copy) => survival.get(copy)?.verdict);
  const having = (verdict: Survival["verdict"]) => [...namesOf(byVerdict.get(verdict) ?? [])];
  const [all, safe] = [namesOf([...survival.keys()]).size, having("yes").length];
  if (all === 0) return answer("note", "No guest to fail over", "No guest is seen running.");
  const verb = having("unknown").length > 0 ? "known to" : "would";
  const title = `${share(safe, all)} ${all.toLocaleString("en")} ${verb} survive a lost host`;
  if (safe === all) return answer("well", title, "Another host is ready to start each one.");
  const line = (word: string, names: readonly string[]) =>
    names.length > 0 &&
    html`<a href="${linkTo(query, { search: word.toLowerCase() })}">${word}</a>: ${listed(names, 3)}. `;
  return answer("today", title, [line("Unprotected", having("no")), line("Unknown", having("unknown"))]);
}

function attention({ first, findings }: PageFacts): Markup {
  if (first === undefined)
    return answer(
      "well",
      "Nothing needs attention",
      findings.length === 0 ? "The fleet has no findings." : `See ${counted(findings.length, "note")} below.`,
    );
  const { length } = findings.filter(({ level }) => level !== "note");
  return answer(first.level, levels[first.level].label, `See ${counted(length, "finding")} below.`);
}

/** Each finding takes one line until it is opened. Only one that needs action now is open from the start. */
export function findingList({ findings, first }: PageFacts): Markup {
  const rows = findings.map((finding, index) => {
    const { code, level, headline, lines, what_to_do: remedy } = finding;
    const rest = lines.length - linesMax;
    return html`<div class="pf-v6-c-alert pf-m-inline pf-m-plain pf-m-${levels[level].tone}"><div class="pf-v6-c-alert__icon" role="img" aria-label="${levels[level].label}">${icon(level)}</div><details id="${code}-${index}"${finding === first && level === "now" && html` open`}><summary>${headline}</summary>${lines.slice(0, linesMax).map((line) => html`<p>${prose(line)}</p>`)}${rest > 0 && html`<p>and more</p>`}<p>${prose(remedy)}</p>${commandBox(finding)}</details></div>`;
  });
  return html`<section id="findings" class="pf-v6-c-card pf-m-compact" aria-label="Findings" data-part${rows.length === 0 && html` hidden`}><div class="pf-v6-c-card__body">${rows}</div></section>`;
}
