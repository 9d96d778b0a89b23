import type { AgentClient } from "@berth/agent/api/client";
import type { GuestDetails, GuestTask, TaskPlan } from "@berth/agent/guests/guest-calls";
import { guestWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { type AgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { knownNames } from "../core/known-names.ts";
import { oldAgentError, requesterName } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import { type Progress, waitUntil } from "../core/wait-until.ts";

type Options = AgentOptions & { readonly operator?: string };

/** The steps, in percent, in which the progress of a copy is shown. */
const progressStep = 5;

/** The hosts that run guests. */
export async function guestHosts(client: AgentClient): Promise<Readonly<Record<"up" | "away", readonly string[]>>> {
  const hosts = (await client.list("hosts")).items.filter(({ hypervisor, role }) => hypervisor && role !== "observer");
  const { up = [], away = [] } = Object.groupBy(hosts, ({ state }) => (state === "up" ? "up" : "away"));
  return { up: up.map(({ name }) => name), away: away.map(({ name }) => name) };
}

/** The reachable hosts whose hypervisors have a guest of this name, running or not. */
export async function definingHosts(guest: string, client: AgentClient): Promise<readonly string[]> {
  const { up } = await guestHosts(client);
  const answers = await Promise.all(up.map((host) => client.guestCall(host, "guestDetails", { guests: [guest] })));
  return up.filter((_, index) => answers[index]?.items.length !== 0);
}

/** A host's refusal has the exit code of the command's own refusals. */
export function asRefusal(error: unknown): never {
  if (!(error instanceof AgentError && error.code === "OPERATION_INVALID")) throw error;
  const isOld = error.condition === "CALL_UNKNOWN";
  throw new CliError("REFUSED", error.message, isOld ? { remedy: "Upgrade Berth on that host." } : {});
}

/** A guest on the host that runs it, or that ran it last. */
export class RemoteGuest {
  readonly name: string;
  readonly host: string;
  readonly client: AgentClient;
  readonly #operator: string;
  readonly #session: Session;

  private constructor(name: string, host: string, client: AgentClient, options: Options, session: Session) {
    this.name = name;
    this.host = host;
    this.client = client;
    this.#operator = options.operator ?? requesterName(session);
    this.#session = session;
  }

  /** @throws CliError NOT_FOUND, REFUSED */
  static async find(name: string, options: Options, session: Session): Promise<RemoteGuest> {
    const client = await connect(options, session);
    const { items } = await client.details(name).catch((error: unknown) => {
      throw error instanceof AgentError && error.code === "NOT_FOUND" ? oldAgentError("this command") : error;
    });
    const hosts = items[0]?.host ? [items[0].host] : await definingHosts(name, client).catch(asRefusal);
    const [host] = hosts;
    if (host !== undefined && hosts.length === 1) return new RemoteGuest(name, host, client, options, session);
    const known = await knownNames(client, "guest");
    if (host === undefined && !known.includes(name))
      throw new CliError("NOT_FOUND", `the fleet has no guest "${name}"`, { unknown: { word: name, known } });
    const where =
      host === undefined ? "no reachable host has it" : `${hosts.join(" and ")} each have a guest of that name`;
    throw new CliError("REFUSED", `${name} has not run in this fleet yet, and ${where}`, {
      remedy: `\`berth explain ${guestWord(name)}\` says why. Until it has run, use \`berth policy edit\`, or \`berth delete\` without --disks.`,
    });
  }

  async details(): Promise<GuestDetails> {
    const { items } = await this.client
      .guestCall(this.host, "guestDetails", { guests: [this.name], fresh: true })
      .catch(asRefusal);
    if (items[0] !== undefined) return items[0];
    throw new CliError("REFUSED", `${this.host} has no definition of ${this.name}`, {
      remedy: `See \`berth explain ${guestWord(this.name)}\`.`,
    });
  }

  plan(task: GuestTask): Promise<TaskPlan> {
    return this.client.guestCall(this.host, "planTask", { guest: this.name, task }).catch(asRefusal);
  }

  /** Waits for as long as the task takes. An interrupt cancels a copy. @param planned must still name the same files */
  async run(task: GuestTask, planned?: TaskPlan): Promise<void> {
    const { client, host, name: guest } = this;
    const { id, paths } = await client
      .guestCall(host, "startTask", { guest, task, operator: this.#operator })
      .catch(asRefusal);
    const interrupt = this.#session.terminal.interruptSignal();
    const poll = async (): Promise<Progress> => {
      const { done, fraction, failure } = await client.guestCall(host, "followTask", { guest, id });
      if (failure !== undefined) throw new AgentError("OPERATION_FAILED", `on ${host}: ${failure}`);
      if (done) return { done };
      if (interrupt.aborted && task.kind === "clone") {
        await client.guestCall(host, "followTask", { guest, id, cancel: true });
        throw new CliError("REFUSED", "the copy was canceled");
      }
      const percent = progressStep * Math.floor((100 * (fraction ?? 0)) / progressStep);
      return { done, left: task.kind === "clone" ? `Copying on ${host}: ${percent}%` : `Working on ${host}.` };
    };
    await waitUntil({ poll, timeoutSeconds: Number.POSITIVE_INFINITY, what: `the work on ${host}` }, this.#session);
    if (planned !== undefined && String(paths) !== String(planned.paths))
      throw new CliError("REFUSED", `${planned.paths?.join(", ")} appeared meanwhile, so the policy was not changed`, {
        remedy: `Remove ${paths?.join(" ")} on ${host}, and repeat the command.`,
      });
  }
}

/**
 * Refuses something that the guest's host lacks, because the guest could not start again. Warns of other such hosts.
 * @param host undefined for a new guest, which needs any one host that has it
 */
export async function requireOnHosts(
  needed: { readonly kind: "file" | "bridge" | "network"; readonly name: string },
  { name: guest, host, client }: { readonly name: string; readonly host?: string; readonly client: AgentClient },
  session: Session,
): Promise<void> {
  const { up, away } = await guestHosts(client);
  const answers = await Promise.all(up.map((each) => client.guestCall(each, "hostHas", needed).catch(() => undefined)));
  const lacking = up.filter((_, index) => answers[index]?.has !== true);
  const what = `the ${needed.kind === "network" ? "active network" : needed.kind} ${needed.name}`;
  if (host === undefined ? lacking.length === up.length : lacking.includes(host))
    throw new CliError("REFUSED", `${what} was not found on ${host ?? "any host"}`, {
      remedy: `Provide it on every host that may run ${guest}.`,
    });
  if (lacking.length + away.length > 0)
    session.note(
      `warning: ${what} was not found on ${[...lacking, ...away].join(", ")}; ${guest} can run only where it exists.`,
      "yellow",
    );
}
