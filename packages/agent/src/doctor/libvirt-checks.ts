/** Checks libvirt's hook and QEMU's migration sockets, each with a transient domain. */
import { join } from "node:path";
import { probeHook, probeMigrationSocket } from "@berth/drivers/libvirt/doctor-probes";
import { AgentError } from "@berth/runtime/agent-error";
import { uriOf } from "@berth/runtime/config/berth-config";
import { libvirtDaemon } from "@berth/runtime/process/libvirt-daemon";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";
import { qemuHooks } from "@berth/storage";
import { agentClient } from "../api/client.ts";
import { checkMigrationSocket } from "../migration/link/socket-check.ts";
import { type CheckedHost, type CheckResult, failure, type HostCheck, ok, warning } from "./host-check.ts";

const denials = "look for AppArmor or SELinux denials in `journalctl -b`";
const needsRoot = warning("not checked: it needs root", "run `berth doctor` as root");

function localQemu({ config, root }: CheckedHost): string | undefined {
  const uri = uriOf("kvm", config) ?? "";
  return root === "" && !config.embedded && /^qemu(\+unix)?:\/\/\/system/.test(uri) ? uri : undefined;
}

function notChecked(why: string): readonly CheckResult[] {
  return warning(`not checked: ${why}`, "run `berth doctor` again when libvirt can start guests");
}

async function hook(host: CheckedHost): Promise<readonly CheckResult[]> {
  const { root, isMember } = host;
  const uri = localQemu(host);
  if (uri !== undefined && process.getuid?.() !== 0) return needsRoot;
  const risk = "`virsh start` can start a guest that another host runs";
  const found = qemuHooks.find((path) => readTextOrUndefined(join(root, path))?.includes("berth") === true);
  if (found === undefined && !isMember) return ok("not installed, and not needed without a fleet");
  if (found === undefined)
    return failure(
      `libvirt's hook is not installed: ${risk}`,
      `run the set-up again (docs/installation.md), then restart ${libvirtDaemon("qemu", root)}, which loads hooks only at start`,
    );
  if (uri === undefined) return ok(`${found} is installed`);
  const result = await probeHook(uri);
  if (result.is === "working") return ok(`libvirt runs ${found}`);
  if (result.is === "unknown") return notChecked(result.why);
  return (isMember ? failure : warning)(
    `libvirt gets no verdict from ${found}: ${result.why}`,
    `run the set-up again, restart ${libvirtDaemon("qemu", root)}, which loads only executable hooks and only at start, and ${denials}; until then guests may fail to start, or ${risk}`,
  );
}

async function migration(host: CheckedHost): Promise<readonly CheckResult[]> {
  const uri = localQemu(host);
  if (uri === undefined) return [];
  if (process.getuid?.() !== 0) return needsRoot;
  let user = "the agent";
  const result = await probeMigrationSocket(uri, async () => {
    try {
      // Test from the agent, because its sandbox may deny what root is allowed to do.
      const client = agentClient({ socketPath: host.agent.socketPath, deadlineMs: 5_000 });
      return (await client.checkMigrationSocket()).problem ?? undefined;
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      user = "root (no agent answered)";
      return checkMigrationSocket();
    }
  });
  if (result.is === "working") return ok(`QEMU can create a migration socket, and ${user} can connect`);
  if (result.is === "unknown") return notChecked(result.why);
  return warning(
    `live migration would fail: ${result.why}`,
    `check that QEMU's user can reach and write to /run/libvirt/berth, restart the agent, and ${denials}`,
  );
}

export const libvirtChecks: readonly HostCheck[] = [
  { name: "hook", run: hook, forGuests: true },
  { name: "migration", run: migration, forGuests: true },
];
