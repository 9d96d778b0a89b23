import type { AgentClient } from "@berth/agent/api/client";
import type { Command } from "commander";
import { type ActOptions, addActOption, tellActs } from "../act-answer.ts";
import { type AgentOptions, addAgentOptions, connect } from "../agent-session.ts";
import { CliError } from "../cli-error.ts";
import { addConfirmOption, type ConfirmOptions, confirmAct, someOf } from "../confirm.ts";
import { refuseWhileHeld } from "../hold/hold-guards.ts";
import {
  hostNamed,
  operatorName,
  readHosts,
  refuseLiving,
  requireFenced,
  requireMajority,
} from "../operator-guards.ts";
import type { Session } from "../session.ts";
import { parseGuest } from "../thing-name.ts";

interface Options extends AgentOptions, ActOptions, ConfirmOptions {
  readonly from: string;
  readonly iHaveFenced?: string;
  readonly operator?: string;
}

/** `berth takeover GUEST --from HOST --i-have-fenced HOST`: this host takes a guest of a host that a person has made sure is off. */
export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME, or its bare name")
    .requiredOption("--from <host>", "its owner, which is off")
    .option("--i-have-fenced <host>", "the same name again: you have made sure that this host is off")
    .option("--operator <name>", "who vouches (otherwise the user who is signed in)");
  addAgentOptions(addActOption(addConfirmOption(command)))
    .addHelpText("after", help)
    .action((text: string, options: Options) => takeOver(parseGuest(text), options, session));
}

async function takeOver(guest: string, options: Options, session: Session): Promise<void> {
  const { from, iHaveFenced } = options;
  requireFenced(from, iHaveFenced === undefined ? undefined : [iHaveFenced]);
  const operator = operatorName(options.operator, session);
  const client = await connect(options, session);
  const fleet = await readHosts(client);
  if (!hostNamed(fleet.self, fleet).hypervisor) {
    throw new CliError("ELSEWHERE", `${fleet.self} is a witness and runs no guests`, {
      remedy: `Run it on the host that shall have ${guest}, or let the fleet choose: berth confirm-dead ${from}`,
    });
  }
  await refuseWhileHeld(client, [`guest/${guest}`, `host/${from}`, `host/${fleet.self}`]);
  refuseLiving(from, fleet);
  await requireMajority(client, fleet);
  const claims = (await client.list("claims")).items;
  const claim = claims.find((one) => one.guest === guest);
  if (claim === undefined) {
    throw new CliError("NOT_FOUND", `${fleet.self} knows of no claim on ${guest}`, {
      unknown: { word: guest, known: claims.map((one) => one.guest) },
    });
  }
  if (claim.owner !== from) {
    throw new CliError("REFUSED", `${claim.owner ?? "no host"} owns ${guest}, not ${from}`, {
      remedy: `\`berth explain guest/${guest}\` says where it stands.`,
    });
  }
  await refuseUnfit(guest, from, client);
  const others = claims.filter((one) => one.owner === from && one.guest !== guest).map((one) => one.guest);
  const danger = `If ${from} still runs, ${[guest, ...others].length === 1 ? "it runs" : "they run"} twice.`;
  const also = others.length === 0 ? "" : ` ${someOf(others)} may start elsewhere too.`;
  await confirmAct([`${guest} of ${from} starts on ${fleet.self}.${also} ${danger}`], options, session);
  await client.operate({ kind: "confirm-dead", host: from, operator });
  await client.operate({ kind: "claim", guest });
  session.note(
    `${operator} vouches that ${from} is off. ${fleet.self} claims ${guest} as soon as a majority of the voters has fenced ${from}.`,
  );
  if (others.length > 0)
    session.note(`A fence is for a whole host: ${others.join(", ")} may move from ${from} as well.`);
  const details = { from, to: fleet.self, operator, may_move_too: others };
  const act = { act: "takeover", target: `guest/${guest}`, outcome: "asked", details } as const;
  await tellActs([act], options, session, fleet.self);
}

/** @throws CliError REFUSED where this host would not start the guest */
async function refuseUnfit(guest: string, from: string, client: AgentClient): Promise<void> {
  const { items, asSeenBy } = await client.explain(guest);
  const decisive = ["promise", "class", "hypervisor"];
  const obstacle = items[0]?.steps.find(({ check, verdict }) => verdict === "no" && decisive.includes(check));
  if (obstacle === undefined) return;
  throw new CliError("REFUSED", `${asSeenBy} would not start ${guest}: ${obstacle.text}`, {
    remedy: `Run it on a host that would, or let the fleet choose: berth confirm-dead ${from}`,
  });
}

const help = `
Berth moves the guests of a silent host by itself once its lease has run out, so this is needed only when you cannot
wait. If HOST still runs its guests, they will run twice: make sure first. A host that answers is refused (exit code 6).
`;
