/** Xen's own tool, which needs no libvirtd. Domains are named by number: `xl` would take the name "7" for one. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { AgentError } from "@berth/runtime/agent-error";
import { hypervisorFact } from "./control-domain.ts";

/** Runs `xl` with these arguments, and never rejects. */
export type RunXl = (
  words: readonly string[],
  signal?: AbortSignal,
) => Promise<{ readonly failed: boolean; readonly out: string; readonly complaints: string }>;

export interface XenDomain {
  readonly id: number;
  readonly name: string;
  readonly uuid: string;
  readonly memoryKib: number;
  /** `ended`: it has powered off, crashed or stopped to be saved, and is not cleared away yet. */
  readonly state: "running" | "paused" | "ended";
}

/** What the dead-man and the driver ask of Xen. Each call throws AgentError OPERATION_FAILED. */
export class Xl {
  readonly #run: RunXl;
  #last: Promise<unknown> = Promise.resolve();
  #next: Promise<readonly XenDomain[]> | undefined;

  constructor(components: { readonly run?: RunXl } = {}) {
    this.#run = components.run ?? runHere;
  }

  /** All guests, as of a moment after the call. One `xl` runs at a time, and all who asked before it began share it. */
  domains(): Promise<readonly XenDomain[]> {
    this.#next ??= this.#last.then(async () => {
      this.#next = undefined;
      return readDomainList(await this.#must(["list", "-v"], AbortSignal.timeout(listDeadlineMs)));
    });
    this.#last = this.#next.catch(() => {});
    return this.#next;
  }

  /** Xen counts pauses: each needs an `unpause` of its own. */
  async order(what: "pause" | "unpause" | "destroy", { id }: XenDomain): Promise<void> {
    await this.#must([what, String(id)]);
  }

  /** Returns when the guest has taken note, or fails after a minute. One without Xen's drivers has its power button pressed. */
  async askToShutDown({ id }: XenDomain, signal: AbortSignal): Promise<void> {
    await this.#must(["shutdown", "-F", String(id)], signal);
  }

  info(): Promise<string> {
    return this.#must(["info"], AbortSignal.timeout(listDeadlineMs));
  }

  async #must(words: readonly string[], signal?: AbortSignal): Promise<string> {
    const { failed, out, complaints } = await this.#run(words, signal);
    // These two end with 0 whatever came of them.
    const isRefused = words[0]?.endsWith("pause") === true && complaints.includes("libxl: error");
    if (!failed && !isRefused) return out;
    throw new AgentError("OPERATION_FAILED", `xl ${words.join(" ")}: ${complaints.trim().split("\n")[0]}`);
  }
}

/** @default 20 s: milliseconds are usual, and without the XenStore it never ends */
const listDeadlineMs = 20_000;
/** @default 2 min: Xen clears all memory of a guest that it destroys */
const callDeadlineMs = 120_000;

/** Name, number, memory, processors, flags, time, UUID, reason, label. A name may have blanks, so the line is read from its end. */
const domainLine = /^(.*?) +(\d+) +(\d+) +\d+ +([-a-zA-Z?]{6}) +[\d.]+ +([-0-9a-f]{36})(?: +\S+){0,2}\s*$/;

/**
 * The guests in what `xl list -v` prints, without those that are dying: they never execute again.
 * @throws AgentError OPERATION_FAILED for what is not understood, since a guest that is left out counts as off
 */
export function readDomainList(text: string): readonly XenDomain[] {
  const [head = "", ...lines] = text.trimEnd().split("\n");
  const unread = (line: string) => new AgentError("OPERATION_FAILED", `xl list: cannot read ${JSON.stringify(line)}`);
  if (lines.length === 0) throw unread(head);
  return lines.flatMap((line) => {
    const [, name = "", id, mib, flags = "", uuid = ""] = domainLine.exec(line) ?? [];
    if (id === undefined) throw unread(line);
    if (id === "0" || flags[5] === "d") return [];
    const state = flags[2] === "p" ? "paused" : flags[3] === "s" ? "ended" : "running";
    return [{ id: Number(id), name, uuid, memoryKib: Number(mib) * 1024, state }];
  });
}

/** By UUID, else by name: `xl create` gives a guest another UUID at each start. */
export function domainOf(domains: readonly XenDomain[], name: string, uuid = ""): XenDomain | undefined {
  return domains.find((domain) => domain.uuid === uuid) ?? domains.find((domain) => domain.name === name);
}

const runHere: RunXl = (words, signal) =>
  new Promise((resolve) => {
    // Its scripts must not take themselves for the service, and cron's PATH has no sbin.
    const env = { PATH: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" };
    const options = { env, signal, timeout: callDeadlineMs, killSignal: "SIGKILL" } as const;
    execFile(program(), words, options, (cause, out, said) => {
      resolve({ failed: cause !== null, out, complaints: said || (cause?.message ?? "") });
    });
  });

/** Debian's `xl` is a script that starts several programs to find this one. */
function program(): string {
  const debians = `/usr/lib/xen-${hypervisorFact("version/major")}.${hypervisorFact("version/minor")}/bin/xl`;
  return existsSync(debians) ? debians : "xl";
}
