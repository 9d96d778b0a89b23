import { fstatSync } from "node:fs";

const priorities: Readonly<Record<string, number>> = { alarm: 3, error: 3, warning: 4, warn: 4, debug: 7 };

/**
 * Returns a function that gives a log level's prefix, from which the journal takes a line's priority. The prefix is
 * empty unless standard error is the journal itself, because a child process inherits `JOURNAL_STREAM` too.
 */
export function journalPrefix(): (level: string) => string {
  const stream = process.env.JOURNAL_STREAM;
  const stderr = stream === undefined ? undefined : fstatSync(2, { bigint: true });
  const isJournal = stream === `${stderr?.dev}:${stderr?.ino}`;
  return (level) => (isJournal && level in priorities ? `<${priorities[level]}>` : "");
}
