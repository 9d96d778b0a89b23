/** The agent's log: JSON lines on stderr, each with a stable `code` and a human-readable `msg`. */

import { hiddenSecret, redactJson } from "@berth/model";
import pino, { type DestinationStream, type Logger } from "pino";
import { journalPrefix } from "./journal-priority.ts";

/** Structured log fields. They must contain no secrets; keys named like secrets are redacted as a precaution. */
export type LogFields = Readonly<Record<string, unknown>>;

export interface AgentLog {
  /** `code` is stable; `text` may change between releases. */
  debug(code: string, text: string, fields?: LogFields): void;
  info(code: string, text: string, fields?: LogFields): void;
  warn(code: string, text: string, fields?: LogFields): void;
  error(code: string, text: string, fields?: LogFields): void;
  child(fields: LogFields): AgentLog;
}

export interface AgentLogInit {
  readonly level: "debug" | "info" | "warn" | "error";
  /** @default stderr, written synchronously so that the last lines before a crash are not lost */
  readonly destination?: DestinationStream;
}

/** Redacted at the top level and one level below. `xml` is included because domain XML may contain passwords. */
const secretKeys = ["secret", "token", "password", "passwd", "privateKey", "fleetSecret", "networkKey", "xml"];

export function createAgentLog({ level, destination }: AgentLogInit): AgentLog {
  const prefixOf = destination === undefined ? journalPrefix() : () => "";
  const levelOf = (line: string) => /^\{"level":"(\w+)"/.exec(line)?.[1] ?? "";
  const logger = pino(
    {
      level,
      base: { pid: process.pid },
      timestamp: () => `,"time":"${new Date().toISOString()}"`,
      formatters: { level: (label) => ({ level: label }) },
      redact: { paths: secretKeys.flatMap((key) => [key, `*.${key}`]), censor: hiddenSecret },
      hooks: { streamWrite: (line) => `${prefixOf(levelOf(line))}${redactJson(line.trimEnd())}\n` },
      serializers: { error: pino.stdSerializers.err },
    },
    destination ?? pino.destination({ dest: 2, sync: true }),
  );
  return logOver(logger);
}

function logOver(logger: Logger): AgentLog {
  const write = (level: "debug" | "info" | "warn" | "error") => (code: string, text: string, fields?: LogFields) =>
    logger[level]({ code, ...fields }, text);
  return {
    debug: write("debug"),
    info: write("info"),
    warn: write("warn"),
    error: write("error"),
    child: (fields) => logOver(logger.child(fields)),
  };
}
