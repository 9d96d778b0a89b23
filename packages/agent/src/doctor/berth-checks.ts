import { existsSync, globSync } from "node:fs";
import { join } from "node:path";
import { AgentError } from "@berth/runtime/agent-error";
import { readDiskSpace, spaceProblem } from "@berth/runtime/state/disk-space";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { diskHost, isRemoteMount, locatePath, riskyMountOf } from "@berth/storage";
import { agentClient } from "../api/client.ts";
import { type CheckedHost, type CheckResult, failure, type HostCheck, ok, warning } from "./host-check.ts";
import { libvirtChecks } from "./libvirt-checks.ts";
import { portCheck } from "./port-check.ts";

const volatile: ReadonlySet<string> = new Set(["tmpfs", "ramfs"]);

async function state({ config, root }: CheckedHost): Promise<readonly CheckResult[]> {
  const directory = join(root, config.stateDir);
  if (!existsSync(directory)) return ok(`${config.stateDir} will be created when the host joins or creates a fleet`);
  const mount = locatePath(directory, diskHost())?.mount;
  if (mount !== undefined && volatile.has(mount.type))
    return failure(
      `${config.stateDir} is in memory (${mount.type}): a power failure loses this host's key and voter state`,
      "set `state_dir` in the configuration to a directory on disk",
    );
  if (mount !== undefined && isRemoteMount(mount))
    return failure(
      `${config.stateDir} is on shared storage (${mount.source}): a storage outage would also stop this host's voter`,
      "set `state_dir` in the configuration to a directory on a local disk",
    );
  const problem = spaceProblem(config.stateDir, await readDiskSpace(directory));
  return problem === undefined ? ok(config.stateDir) : warning(problem, "free space on that disk");
}

async function units({ root, isMember }: CheckedHost): Promise<readonly CheckResult[]> {
  if (!existsSync(join(root, "/run/systemd/system"))) return ok("systemd is not running");
  const missing = ["berth-agent.service", "berth-dead-man.service"].filter((unit) => {
    return !existsSync(join(root, "/etc/systemd/system/multi-user.target.wants", unit));
  });
  const shares = sharesInUnits(root);
  if (missing.length === 0 && shares.length > 0) return shares;
  if (missing.length === 0) return ok("the agent and the dead-man start at boot");
  const text = `${missing.join(" and ")} will not start at boot`;
  const remedy = `\`systemctl enable --now ${missing.join(" ")}\``;
  return isMember ? failure(text, remedy) : warning(text, `${remedy}, or set Berth up (docs/installation.md)`);
}

/** The manual of earlier releases advised such drop-ins. */
export function sharesInUnits(root: string, disks = diskHost()): readonly CheckResult[] {
  return globSync("etc/systemd/system/berth-{agent,dead-man}.service.d/*.conf", { cwd: root || "/" }).flatMap(
    (file) => {
      const settings = [
        ...readUtf8(join(root || "/", file), "state").matchAll(
          /^\s*(?:ReadWrite|ReadOnly|Inaccessible)Paths\s*=(.*)/gm,
        ),
      ];
      const paths = settings.flatMap(([, list = ""]) => list.match(/\/[^\s"]*/g) ?? []);
      return paths
        .filter((path) => riskyMountOf(path, disks) !== undefined)
        .flatMap((path) =>
          warning(
            `/${file} names ${path}, so the service cannot restart while that share hangs`,
            "remove the path, which is writable without it, and run `systemctl daemon-reload`",
          ),
        );
    },
  );
}

async function agent({ agent: { socketPath }, isMember }: CheckedHost): Promise<readonly CheckResult[]> {
  if (!isMember) return ok("no fleet yet: `berth fleet init` creates one, `berth fleet join TOKEN` joins one");
  try {
    const { items } = await agentClient({ socketPath, deadlineMs: 5_000 }).status();
    const [status] = items;
    if (status === undefined) return failure("the agent returned no status", "see `journalctl -u berth-agent`");
    const { peers, fleet, release, hosts } = status;
    const others = hosts.filter((host) => host.release !== null && host.release !== release);
    const versions = others.map(({ name: host, release: other }) => `${host} ${other}`);
    const summary = `fleet ${fleet}, ${peers.up} of ${peers.total} other hosts reachable, release ${release}`;
    if (peers.up < peers.total) return warning(summary, "`berth status` lists the unreachable hosts");
    if (versions.length === 0) return ok(summary);
    return warning(
      `${summary}; other releases: ${versions.join(", ")}`,
      "upgrade them when convenient: mixed releases are supported",
    );
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return failure(error.message, "see `systemctl status berth-agent` and `journalctl -u berth-agent`");
  }
}

export const berthChecks: readonly HostCheck[] = [
  { name: "state", run: state },
  portCheck,
  ...libvirtChecks,
  { name: "units", run: units },
  { name: "agent", run: agent },
];
