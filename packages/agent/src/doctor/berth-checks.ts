/** Berth's own parts on this host: its state, its port, its units, libvirt's hook, and the agent. */
import { existsSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { defaultListen } from "@berth/p2p/discovery/addresses";
import { AgentError } from "@berth/runtime/agent-error";
import { readDiskSpace, spaceProblem } from "@berth/runtime/state/disk-space";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";
import { diskHost, isRemoteMount, locatePath, qemuHooks } from "@berth/storage";
import { agentClient } from "../api/client.ts";
import { type CheckedHost, type CheckResult, failure, type HostCheck, ok, warning } from "./host-check.ts";

const volatile: ReadonlySet<string> = new Set(["tmpfs", "ramfs"]);

async function state({ config, root }: CheckedHost): Promise<readonly CheckResult[]> {
  const folder = join(root, config.stateDir);
  if (!existsSync(folder)) return ok(`${config.stateDir} is made with the fleet`);
  const mount = locatePath(folder, diskHost())?.mount;
  if (mount !== undefined && volatile.has(mount.type))
    return failure(
      `${config.stateDir} lies in memory (${mount.type}): this host's key and its vote are lost with the power`,
      "move it to a disk: `state_dir` in the configuration",
    );
  if (mount !== undefined && isRemoteMount(mount))
    return failure(
      `${config.stateDir} lies on storage that other hosts reach (${mount.source}): what stops this host may stop its vote`,
      "move it to a disk of this host: `state_dir` in the configuration",
    );
  const problem = spaceProblem(config.stateDir, await readDiskSpace(folder));
  return problem === undefined ? ok(config.stateDir) : warning(problem, "make room there");
}

/** Only where no agent holds the port itself. */
async function port(host: CheckedHost): Promise<readonly CheckResult[]> {
  const { agent } = host;
  if (host.isMember && existsSync(agent.socketPath)) return ok("the agent listens");
  const addresses = agent.listen.length > 0 ? agent.listen : defaultListen;
  const taken = await Promise.all(addresses.map(whyNotFree));
  const found = taken.flatMap((reason) => reason ?? []);
  if (found.length === 0) return ok(`${addresses.join(", ")} can be used`);
  return failure(
    found.join("; "),
    "end the program that has it, or choose another one with `listen` in the configuration",
  );
}

/** Listens there for a moment. */
async function whyNotFree(address: string): Promise<string | undefined> {
  const [, , where = "", , number = ""] = address.split("/");
  const server = createServer();
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  server.once("error", (error: NodeJS.ErrnoException) => {
    resolve(`${address} cannot be used: ${error.code === "EADDRINUSE" ? "another program has it" : error.message}`);
  });
  server.listen({ host: where, port: Number(number), exclusive: true }, () => server.close(() => resolve(undefined)));
  return promise;
}

async function hook({ root, isMember }: CheckedHost): Promise<readonly CheckResult[]> {
  const found = qemuHooks.find((path) => readTextOrUndefined(join(root, path))?.includes("berth") === true);
  if (found !== undefined) return ok(found);
  if (!isMember) return ok("none is there, and without a fleet none is needed");
  return failure(
    "libvirt does not ask Berth before it starts a guest: one that another host runs can be started here by hand",
    "set Berth up again (docs/installation.md), then restart libvirtd, which looks for hooks when it starts",
  );
}

async function units({ root, isMember }: CheckedHost): Promise<readonly CheckResult[]> {
  if (!existsSync(join(root, "/run/systemd/system"))) return ok("systemd does not run here");
  const missing = ["berth-agent.service", "berth-dead-man.service"].filter((unit) => {
    return !existsSync(join(root, "/etc/systemd/system/multi-user.target.wants", unit));
  });
  if (missing.length === 0) return ok("agent and dead-man start with the host");
  const text = `${missing.join(" and ")} will not start with the host`;
  const remedy = `\`systemctl enable --now ${missing.join(" ")}\``;
  return isMember ? failure(text, remedy) : warning(text, `${remedy}, or set Berth up (docs/installation.md)`);
}

async function agent({ agent: { socketPath }, isMember }: CheckedHost): Promise<readonly CheckResult[]> {
  if (!isMember) return ok("no fleet yet: `berth fleet init` founds one, `berth fleet join TOKEN` joins one");
  try {
    const { items } = await agentClient({ socketPath, deadlineMs: 5_000 }).status();
    const [status] = items;
    if (status === undefined) return failure("it answers with nothing", "`journalctl -u berth-agent` says why");
    const { peers, fleet, release, hosts } = status;
    const others = hosts.filter((host) => host.release !== null && host.release !== release);
    const versions = others.map(({ name: host, release: other }) => `${host} ${other}`);
    const heard = `fleet ${fleet}, ${peers.up} of ${peers.total} other hosts heard, release ${release}`;
    if (peers.up < peers.total) return warning(heard, "`berth status` names those that are not");
    if (versions.length === 0) return ok(heard);
    return warning(
      `${heard}; other releases: ${versions.join(", ")}`,
      "upgrade them too when it suits: mixed fleets work",
    );
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return failure(error.message, "`systemctl status berth-agent` and `journalctl -u berth-agent` say why");
  }
}

/** In the order in which one rests on the other. */
export const berthChecks: readonly HostCheck[] = [
  { name: "state", look: state },
  { name: "port", look: port },
  { name: "hook", look: hook, forGuests: true },
  { name: "units", look: units },
  { name: "agent", look: agent },
];
