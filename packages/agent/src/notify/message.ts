import { redactJson } from "@berth/model";
import { incidentLines } from "../status/incidents/incident-text.ts";
import { incidentItem, isIncident } from "../status/incidents/incidents.ts";
import type { FindingItem, IncidentItem } from "../status/items/status-items.ts";
import type { News } from "./digest.ts";

/** The JSON that webhooks and commands receive, so the field names are fixed. Chat services display `text`. */
export interface Notification {
  readonly version: 1;
  readonly fleet: string;
  readonly host: string;
  readonly at: string;
  /** `info`: a test, an all-clear, or the shutdown of the fleet. */
  readonly level: "alarm" | "info";
  readonly subject: string;
  readonly text: string;
  readonly incidents: readonly IncidentItem[];
  readonly started: readonly FindingItem[];
  readonly cleared: News["cleared"];
}

type Sender = Pick<Notification, "fleet" | "host" | "at">;

const subjectMax = 200;
/** A receiver that was away for long gets only the newest timelines. */
const incidentsMax = 10;
/** The largest limit that mail and the environment of a program both allow with room to spare. */
const textMax = 30_000;

const oneLine = (text: string) => text.replace(/[\p{Cc}\p{Zl}\p{Zp}]/gu, " ");

export function notification(
  sender: Sender,
  { outages, started, cleared, isAllClear }: Omit<News, "next">,
): Notification {
  const incidents = outages.slice(-incidentsMax).map(incidentItem);
  const incident = isAllClear ? undefined : outages.findLast(isIncident);
  const titles = (findings: readonly { title: string }[]) => findings.map(({ title }) => title).join("; ");
  const allClear = `Cleared: ${titles(cleared)}${started.length === 0 ? "" : `. Open: ${titles(started)}`}`;
  const headline = isAllClear
    ? allClear
    : ((incident && incidentItem(incident).title) ?? started[0]?.headline ?? allClear);
  const sections = [
    ...incidents.map(incidentLines),
    ...started.map(({ code, headline, lines, what_to_do }) => [
      `${headline} (${code})`,
      ...[...lines, `> ${what_to_do}`].map((line) => `  ${line}`),
    ]),
    cleared.map(({ code, title }) => `Cleared: ${title} (${code})`),
  ];
  const isAlarm =
    incident === undefined ? started.some(({ code }) => code !== "FLEET_SHUTDOWN") : incident.cause !== "shutdown";
  const message = {
    ...compose(sender, headline, sections),
    level: isAlarm ? "alarm" : "info",
    incidents,
    started,
    cleared,
  };
  return JSON.parse(redactJson(JSON.stringify(message)));
}

export function testNotification(sender: Sender): Notification {
  const lines = ["This is a test from `berth notify --test`. Nothing has failed."];
  return { ...compose(sender, "Test message", [lines]), level: "info", incidents: [], started: [], cleared: [] };
}

/** What a receiver is offered after it has refused a message: the subject alone, and then nothing of its content. */
export function substitutes({ fleet, host, at, level, subject }: Notification): Notification[] {
  const lines = ["This receiver has refused the full message. `berth events --incidents` shows what has happened."];
  const bare = {
    ...compose({ fleet, host, at }, "The fleet has news", [lines]),
    level,
    incidents: [],
    started: [],
    cleared: [],
  };
  return [{ ...bare, subject, text: `${subject}\n\n${bare.text}` }, bare];
}

function compose(sender: Sender, headline: string, sections: readonly (readonly string[])[]) {
  const { fleet, host } = sender;
  const footer = `Sent by ${host} of fleet ${fleet}. \`berth status\` shows the present state.`;
  const paragraphs = sections.filter(({ length }) => length > 0).map((lines) => lines.map(oneLine).join("\n"));
  return {
    version: 1 as const,
    ...sender,
    subject: [...oneLine(`[berth ${fleet}] ${headline}`)].slice(0, subjectMax).join(""),
    text: `${paragraphs.join("\n\n").slice(0, textMax)}\n\n${footer}\n`,
  };
}
