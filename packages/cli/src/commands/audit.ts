import type { AuditEntry } from "@berth/agent/fleet/audit-trail";
import type { Command } from "commander";
import { addFleetOptions, type FleetOptions, stateDirOf } from "../membership/fleet-options.ts";
import { addOutputOptions, outputChoice } from "../options.ts";
import type { ListView } from "../output/list-view.ts";
import { parsePeriod } from "../period.ts";
import type { OutputChoice, Session } from "../session.ts";

type Options = FleetOptions & OutputChoice & { readonly since?: string };

export function define(command: Command, session: Session): void {
  addFleetOptions(addOutputOptions(command))
    .option("--since <period>", "only what is not older, such as 7d")
    .addHelpText("after", help)
    .action(async (options: Options) => {
      const { readActs } = await import("@berth/agent/fleet/audit-trail");
      const acts = readActs(await stateDirOf(options, session));
      const { since } = options;
      const fromMs = since === undefined ? 0 : session.terminal.nowMs() - parsePeriod("--since", since) * 1_000;
      const recent = acts.filter(({ at }) => Date.parse(at) >= fromMs);
      await session.list(auditView, recent, outputChoice(options));
    });
}

const auditView: ListView<AuditEntry> = {
  kind: "AuditList",
  columns: [
    { title: "AT", cell: ({ at }) => at },
    { title: "OPERATOR", cell: ({ operator }) => operator },
    { title: "ACT", cell: ({ act }) => act },
    { title: "REASON", cell: ({ reason }) => reason },
  ],
  name: ({ at }) => at,
  json: ({ at, operator, act, reason }) => ({ at, operator, act, reason }),
};

const help = `
Each host keeps what was typed on it, and what others asked of it, in fleet-audit.jsonl in the state folder. Lines are
only ever added, so the file can be made append-only: chattr +a.
`;
