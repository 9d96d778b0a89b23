/**
 * Words events for readers without a login. The text of an event may name an operator or quote an error that does, and
 * may come from an earlier release. So a public event is built from the code and the subjects, and never from the text.
 */
import type { LogEvent } from "@berth/claims";
import { eventMeanings } from "../core/events/event-meanings.ts";

const meanings = new Map(Object.values(eventMeanings).flatMap((section) => Object.entries(section)));

/** @param reporter the host that logged the event */
export function publicEvent(event: LogEvent, reporter: string): LogEvent {
  const { level, code, guest, host, epoch, command } = event;
  return {
    level,
    code,
    text: publicText(event, reporter),
    ...(guest !== undefined && { guest }),
    ...(host !== undefined && { host }),
    ...(epoch !== undefined && { epoch }),
    ...(command !== undefined && { command }),
  };
}

function publicText({ level, code, text, guest, host, command }: LogEvent, reporter: string): string {
  // A script has written this text in order to have it shown, and Berth adds nothing to it.
  if (code === "FAILURE_REPORTED") return text;
  if (code === "JOB" && command !== undefined) return `The job \`berth ${command}\` reached another step`;
  if (code === "MAINTENANCE")
    return `The maintenance of ${host ?? reporter} ${level === "info" ? "reached another step" : "has failed"}`;
  const meaning = (meanings.get(code) ?? `This host logged ${code}.`)
    .replace(/\.$/, "")
    .replace(/\b[Tt]he guest\b/, (words) => guest ?? words)
    .replace(/\b[Tt]his (host|voter)\b/, () => reporter);
  return host === undefined || host === reporter ? meaning : `${meaning} (${host})`;
}
