/** Runs a command for the guests that its arguments name, or that have a label. */
import type { AgentClient } from "@berth/agent/api/client";
import { AgentError } from "@berth/runtime/agent-error";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { abbreviateList, type ConfirmOptions, confirmAction } from "../core/confirm.ts";
import { listed } from "../core/options.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { type CommandOutcome, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";

export interface LabelOptions {
  readonly label?: readonly string[];
}

export function addGuestSelection(command: Command, description = "guest/NAME or NAME"): Command {
  return command
    .argument("[guest...]", description)
    .option("--label <labels>", "the guests that have one of these labels", listed);
}

export function requireSelection(texts: readonly string[], { label }: LabelOptions): void {
  if (texts.length === 0 && label === undefined) throw new CliError("USAGE", "name a guest, or give --label");
}

/** A label that no guest has is refused, because it is probably mistyped. @throws CliError NOT_FOUND */
export async function selectGuests(texts: readonly string[], { label = [] }: LabelOptions, client: AgentClient) {
  const items = label.length === 0 ? [] : (await client.list("guests")).items;
  const labeled = label.flatMap((each) => {
    const names = items.flatMap(({ name, labels }) => (labels?.includes(each) ? name : []));
    if (names.length > 0) return names;
    const known = [...new Set(items.flatMap(({ labels = [] }) => labels))].sort();
    throw new CliError("NOT_FOUND", `no guest has the label ${each}`, {
      remedy:
        known.length === 0 ? "`berth set GUEST --label` adds one." : `The labels are ${abbreviateList(known, 20)}.`,
    });
  });
  return [...new Set([...texts.map(parseGuest), ...labeled])];
}

/** The failure of one guest does not keep the others waiting. An interrupt ends the whole command. */
export class GuestResults {
  readonly #failed = new Set<string>();
  readonly #session: Session;
  readonly #isAlone: boolean;

  /** @param isAlone the command has only one guest, whose failure is its own */
  constructor(session: Session, isAlone: boolean) {
    [this.#session, this.#isAlone] = [session, isAlone];
  }

  /** Works on one guest after the other, and returns the results of those that have not failed. */
  async map<Item, Result>(items: Iterable<readonly [string, Item]>, work: (item: Item) => Promise<Result>) {
    const results = new Map<string, Result>();
    for (const [guest, item] of items)
      try {
        results.set(guest, await work(item));
      } catch (error) {
        const isOwn = error instanceof CliError || error instanceof AgentError;
        if (this.#isAlone || !isOwn || this.#session.terminal.interruptSignal().aborted) throw error;
        this.#session.note(`warning: ${guest}: ${error.message}`, "yellow");
        this.#failed.add(guest);
      }
    return results;
  }

  forEach<Result>(guests: readonly string[], work: (guest: string) => Promise<Result>) {
    return this.map(
      guests.map((guest) => [guest, guest] as const),
      work,
    );
  }

  /** The list of the guests that have failed, if any has. */
  get failed(): string | undefined {
    return this.#failed.size === 0 ? undefined : abbreviateList([...this.#failed]);
  }
}

/** The checked command for one guest. */
export interface GuestAct {
  /** What will happen. A dry run prints it. */
  readonly sentence?: string;
  readonly asSeenBy: string;
  /** Resolves once the fleet has accepted the command, with the wait for its result. */
  begin(): Promise<() => Promise<CommandOutcome>>;
  /** Called once all guests of the step have begun, before the first wait. */
  onAccepted?(): Promise<void>;
}

interface Batch {
  /** As in "has failed for web1". */
  readonly what: string;
  readonly asks: boolean;
  /** The guests of a step begin once those of the step before have finished. By default, all are in one step. */
  readonly steps?: readonly (readonly string[])[] | undefined;
  prepare(guest: string): Promise<GuestAct>;
}

/** Checks all guests, and has them confirmed together. It then begins with all of a step, and waits for each. */
export async function actOnGuests(
  guests: readonly string[],
  { what, asks, prepare, steps = [guests] }: Batch,
  options: ConfirmOptions & OutcomeOptions & LabelOptions & { readonly dryRun?: boolean },
  session: Session,
): Promise<void> {
  const isAlone = guests.length === 1 && options.label === undefined;
  const results = new GuestResults(session, isAlone);
  if (!isAlone) session.note(`The guests are ${guests.join(", ")}.`);
  const acts = await results.forEach(guests, prepare);
  const sentences = [...acts.values()].flatMap(({ sentence }) => sentence ?? []);
  if (options.dryRun) for (const sentence of sentences) session.note(sentence);
  else if (acts.size > 0) {
    if (asks) await confirmAction(sentences, options, session);
    const outcomes: CommandOutcome[] = [];
    for (const step of steps) {
      const begun = await results.map(
        [...acts].filter(([guest]) => step.includes(guest)),
        ({ begin }) => begin(),
      );
      const accepted = await results.forEach([...begun.keys()], async (guest) => {
        await acts.get(guest)?.onAccepted?.();
      });
      const waits = [...begun].filter(([guest]) => accepted.has(guest));
      outcomes.push(...(await results.map(waits, (finish) => finish())).values());
    }
    await printOutcomes(outcomes, options, session, [...acts.values()][0]?.asSeenBy);
  }
  if (results.failed) throw new AgentError("OPERATION_FAILED", `${what} has failed for ${results.failed}`);
}
