import type { Command } from "commander";
import { type ActOptions, addActOption, tellActs } from "../act-answer.ts";
import { type AgentOptions, addAgentOptions, connect } from "../agent-session.ts";
import { CliError } from "../cli-error.ts";
import { ownerOf } from "../move/move-guards.ts";
import { readHosts } from "../operator-guards.ts";
import { addOperatorOption, ask } from "../operator-order.ts";
import type { Session } from "../session.ts";
import { parseGuest } from "../thing-name.ts";

interface Options extends AgentOptions, ActOptions {
  readonly operator?: string;
}

/** `berth retry GUEST`: its owner forgets what went wrong, and starts it now. */
export function define(command: Command, session: Session): void {
  command.argument("<guest>", "guest/NAME, or its bare name");
  addAgentOptions(addActOption(addOperatorOption(command)))
    .addHelpText("after", help)
    .action(async (text: string, options: Options) => {
      const guest = parseGuest(text);
      const client = await connect(options, session);
      const fleet = await readHosts(client);
      const host = await ownerOf(guest, client, fleet).catch((error: unknown) => {
        if (!(error instanceof CliError) || error.code !== "REFUSED") throw error;
        const remedy = `\`berth explain guest/${guest}\` says what is in its way.`;
        throw new CliError("REFUSED", `no host owns ${guest}, so none pauses before its start`, { remedy });
      });
      const operator = await ask(
        { host, command: { kind: "retry", guest }, operator: options.operator, fleet, client },
        session,
      );
      session.note(`${host} forgets the failures of ${guest}, and starts it now unless it runs.`);
      const act = { act: "retry", target: `guest/${guest}`, outcome: "asked", details: { host, operator } } as const;
      await tellActs([act], options, session, fleet.self);
    });
}

const help = `
Ends the pause after crashes, failed starts or an I/O error. A guest that was kept as it crashed (on_crash=preserve)
is destroyed and boots anew. Type it on any host.
`;
