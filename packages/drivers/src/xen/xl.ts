/** Xen's `xl` needs no libvirtd. Domains are addressed by ID, because `xl` would take a name like "7" for an ID. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { AgentError } from "@berth/runtime/agent-error";
import { readHypervisorProperty } from "./control-domain.ts";

/** Runs `xl` with these arguments. Never rejects. */
export type RunXl = (
  args: readonly string[],
  signal?: AbortSignal,
) => Promise<{ readonly failed: boolean; readonly out: string; readonly stderr: string }>;

export interface XenDomain {
  readonly id: number;
  readonly name: string;
  readonly uuid: string;
  readonly memoryKib: number;
  /** `ended` means that the domain has powered off, crashed or stopped for a save, and has not been cleaned up yet. */
  readonly state: "running" | "paused" | "ended";
}

/** The Xen operations of the dead-man and the driver. Each call may throw AgentError OPERATION_FAILED. */
export class Xl {
  readonly #run: RunXl;
  #last: Promise<unknown> = Promise.resolve();
  #next: Promise<readonly XenDomain[]> | undefined;

  constructor(deps: { readonly run?: RunXl } = {}) {
    this.#run = deps.run ?? runXl;
  }

  /** The list is never older than the call. One `xl list` runs at a time, shared by all who called before it began. */
  domains(): Promise<readonly XenDomain[]> {
    this.#next ??= this.#last.then(async () => {
      this.#next = undefined;
      return readDomainList(await this.#runChecked(["list", "-v"], AbortSignal.timeout(listDeadlineMs)));
    });
    this.#last = this.#next.catch(() => {});
    return this.#next;
  }

  /** Xen counts pauses: each needs its own `unpause`. */
  async command(what: "pause" | "unpause" | "destroy", { id }: XenDomain): Promise<void> {
    await this.#runChecked([what, String(id)]);
  }

  /** Waits up to a minute for the guest's acknowledgment. A guest without Xen drivers gets a power button event. */
  async requestShutdown({ id }: XenDomain, signal: AbortSignal): Promise<void> {
    await this.#runChecked(["shutdown", "-F", String(id)], signal);
  }

  info(): Promise<string> {
    return this.#runChecked(["info"], AbortSignal.timeout(listDeadlineMs));
  }

  async #runChecked(args: readonly string[], signal?: AbortSignal): Promise<string> {
    const { failed, out, stderr } = await this.#run(args, signal);
    // `xl pause` and `xl unpause` exit with 0 even if they fail.
    const isRefused = args[0]?.endsWith("pause") === true && stderr.includes("libxl: error");
    if (!failed && !isRefused) return out;
    throw new AgentError("OPERATION_FAILED", `xl ${args.join(" ")}: ${stderr.trim().split("\n")[0]}`);
  }
}

/** Timeout of `xl list` and `xl info`. They take milliseconds, but hang forever without XenStore. */
const listDeadlineMs = 20_000;
/** Timeout of any `xl` call. It is long because Xen scrubs all memory of a guest that it destroys. */
const callDeadlineMs = 120_000;

/**
 * A line of `xl list -v`: name, ID, memory, vCPUs, flags, time, UUID, reason, label. A name may contain spaces, so the
 * match is anchored at the end.
 */
const domainLine = /^(.*?) +(\d+) +(\d+) +\d+ +([-a-zA-Z?]{6}) +[\d.]+ +([-0-9a-f]{36})(?: +\S+){0,2}\s*$/;

/**
 * Parses the output of `xl list -v`, omitting dom0 and dying guests, which never execute again.
 * @throws AgentError OPERATION_FAILED for an unrecognized line, since an omitted guest would count as off
 */
export function readDomainList(text: string): readonly XenDomain[] {
  const [head = "", ...lines] = text.trimEnd().split("\n");
  const unreadable = (line: string) =>
    new AgentError("OPERATION_FAILED", `xl list: cannot read ${JSON.stringify(line)}`);
  if (lines.length === 0) throw unreadable(head);
  return lines.flatMap((line) => {
    const [, name = "", id, mib, flags = "", uuid = ""] = domainLine.exec(line) ?? [];
    if (id === undefined) throw unreadable(line);
    if (id === "0" || flags[5] === "d") return [];
    const state = flags[2] === "p" ? "paused" : flags[3] === "s" ? "ended" : "running";
    return [{ id: Number(id), name, uuid, memoryKib: Number(mib) * 1024, state }];
  });
}

/** Finds a domain by UUID, or else by name, because `xl create` gives a guest a new UUID at each start. */
export function domainOf(domains: readonly XenDomain[], name: string, uuid = ""): XenDomain | undefined {
  return domains.find((domain) => domain.uuid === uuid) ?? domains.find((domain) => domain.name === name);
}

const runXl: RunXl = (args, signal) =>
  new Promise((resolve) => {
    // A clean environment: Xen's scripts must not inherit the service's variables, and cron's PATH lacks sbin.
    const env = { PATH: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" };
    const options = { env, signal, timeout: callDeadlineMs, killSignal: "SIGKILL" } as const;
    execFile(program(), args, options, (cause, out, stderr) => {
      resolve({ failed: cause !== null, out, stderr: stderr || (cause?.message ?? "") });
    });
  });

/** Returns the real `xl` binary. Debian's `xl` is a wrapper script that starts several programs to find it. */
function program(): string {
  const debianPath = `/usr/lib/xen-${readHypervisorProperty("version/major")}.${readHypervisorProperty("version/minor")}/bin/xl`;
  return existsSync(debianPath) ? debianPath : "xl";
}
