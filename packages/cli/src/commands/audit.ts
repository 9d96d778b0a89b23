import type { AuditEntry } from "@berth/fleet/membership/audit-trail";
import type { Command } from "commander";
import { addOutputOptions, outputChoice } from "../core/options.ts";
import { parsePeriod } from "../core/period.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addFleetOptions, type FleetOptions, stateDirOf } from "../membership/fleet-options.ts";
import type { ListView } from "../output/list-view.ts";

type Options = FleetOptions & OutputChoice & { readonly since?: string };

export function define(command: Command, session: Session): void {
  addFleetOptions(addOutputOptions(command))
    .option("--since <period>", "only entries within this period, such as 7d")
    .addHelpText("after", help)
    .action(async (options: Options) => {
      const { readAudit } = await import("@berth/fleet/membership/audit-trail");
      const entries = readAudit(await stateDirOf(options, session));
      const { since } = options;
      const fromMs = since === undefined ? 0 : session.terminal.nowMs() - parsePeriod("--since", since) * 1_000;
      const recent = entries.filter(({ at }) => Date.parse(at) >= fromMs);
      await session.list(auditView, recent, outputChoice(options));
    });
}

const auditView: ListView<AuditEntry> = {
  kind: "AuditList",
  columns: [
    { title: "AT", cell: ({ at }) => at },
    { title: "OPERATOR", cell: ({ operator }) => operator, paddedMax: 16 },
    { title: "ACT", cell: ({ act }) => act, paddedMax: 32 },
    { title: "REASON", cell: ({ reason }) => reason },
  ],
  name: ({ at }) => at,
  json: ({ at, operator, act, reason }) => ({ at, operator, act, reason }),
};

const help = `
Each host records local and remote operator commands in fleet-audit.jsonl in the state directory. Lines are only
appended, so the file can be made append-only: chattr +a.
`;
