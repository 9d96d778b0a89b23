import { type AgentOptions, connect } from "../core/agent-session.ts";
import { abbreviateList } from "../core/confirm.ts";
import { prepare, requesterName } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import { type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";

export interface CordonOptions extends AgentOptions, OutcomeOptions {
  readonly anyway?: true;
  readonly operator?: string;
}

export async function setCordon(
  kind: "cordon" | "uncordon",
  named: string | undefined,
  options: CordonOptions,
  session: Session,
): Promise<void> {
  const client = await connect(options, session);
  const { anyway, operator = requesterName(session) } = options;
  const command = kind === "cordon" ? { kind, allow_stranded: anyway } : { kind };
  const { plan, send } = await prepare(client, { command, host: named, operator });
  const { host, asSeenBy, unchanged, guests = [] } = plan;
  const isStored = !unchanged && (await send()).stored === true;
  if (unchanged) session.note(`${host} is a witness: it runs no guests.`);
  else if (isStored)
    session.note(
      kind === "cordon"
        ? `${host} is unreachable. The cordon is stored and applies when it returns, unless its remote_orders is false.`
        : `${host} is unreachable. Its stored cordon is withdrawn.`,
    );
  else {
    session.note(
      kind === "cordon"
        ? `${host} is cordoned: it keeps its guests and accepts no new ones until \`berth uncordon ${host}\`.`
        : `${host} is not cordoned. It accepts guests unless it is drained.`,
    );
    if (guests.length > 0) session.note(`warning: no failover host is left for ${abbreviateList(guests)}.`, "yellow");
  }
  const details = { operator: unchanged || host === asSeenBy ? null : operator };
  const outcome = unchanged ? "unchanged" : isStored ? "asked" : "done";
  await printOutcomes([{ act: kind, target: `host/${host}`, outcome, details }], options, session, asSeenBy);
}
