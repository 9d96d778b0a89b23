import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { addOutputOptions } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addWatchOption, show, type WatchOptions } from "../core/watch.ts";
import { renderFleetList } from "../lists/fleet-lists.ts";

export function define(command: Command, session: Session): void {
  command.argument("[name...]", "only these hosts");
  addWatchOption(addAgentOptions(addOutputOptions(command)))
    .addHelpText("after", help)
    .action(async (names: string[], options: AgentOptions & OutputChoice & WatchOptions) => {
      const client = await connect(options, session);
      const { output, headers } = options;
      await show(session, options, () =>
        renderFleetList({ kind: "peers", names, choice: { output, headers } }, client, session),
      );
    });
}

const help = `
HEARS lists the peers that each host reports as reachable. If two hosts disagree about each other, their link works in
one direction only. RTT is the round-trip time, and CLOCK the offset of the peer's wall clock from this host's.
`;
