import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { addOperatorOption, prepare, requesterName } from "../core/operation.ts";
import { addDryRunOption } from "../core/options.ts";
import type { Session } from "../core/session.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";

interface Options extends AgentOptions, OutcomeOptions {
  readonly dryRun?: true;
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  command.argument("[host]", "the host to undrain (default: this host)");
  addAgentOptions(addOutcomeOption(addOperatorOption(addDryRunOption(command))))
    .addHelpText("after", help)
    .action(async (named: string | undefined, options: Options) => {
      const { operator = requesterName(session) } = options;
      const request = { command: { kind: "undrain" }, host: named, operator } as const;
      const client = await connect(options, session);
      const { plan, send, remoteOperator } = await prepare(client, request);
      const { host, unchanged } = plan;
      if (options.dryRun === true && !unchanged)
        return session.note(`The drain of ${host} will end. No guest moves back.`);
      if (unchanged) session.note(`${host} is a witness: it runs no guests.`);
      else {
        const isCordoned = (await client.list("hosts")).items.some(({ name, cordoned }) => name === host && cordoned);
        if ((await send()).stored) session.note(`${host} is unreachable. Its stored drain is withdrawn.`);
        else
          session.note(
            isCordoned
              ? `${host} is not drained, but still cordoned: \`berth uncordon ${host}\` lets it accept guests again.`
              : `${host} accepts guests again. Those that moved away stay where they are.`,
          );
      }
      const outcome = unchanged ? "unchanged" : "done";
      const details = { operator: unchanged ? null : remoteOperator };
      await printOutcomes(
        [{ act: "undrain", target: `host/${host}`, outcome, details }],
        options,
        session,
        plan.asSeenBy,
      );
    });
}

const help = `
Guests do not move back automatically: \`berth balance\` rebalances the hosts, and \`berth move GUEST --to HOST\`
moves one back.
`;
