/** Proves on every host that runs guests that a backup plan will work, before the plan comes into force. */
import { randomUUID } from "node:crypto";
import type { HostId } from "@berth/claims";
import { readQemuUser } from "@berth/drivers/libvirt/pool-access";
import { isSharedPath } from "@berth/host-policy/shared-path";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { BackupPlan } from "@berth/runtime/config/backup-plan";
import { type FleetSetting, fleetValues } from "@berth/runtime/config/fleet-settings";
import { diskHost, missingMountAbove, mountPointOf } from "@berth/storage";
import { BackupDirectory, rehearseBackup, requireScratch } from "@berth/storage/backups";
import type * as z from "zod";
import type { HostContext } from "../../core/host-context.ts";
import type { Caller } from "../../core/rpc.ts";
import type { HostHypervisors } from "../../guests/host-hypervisors.ts";
import type { SettingsService } from "../../settings/settings-service.ts";
import type { backupCalls } from "./backup-calls.ts";

export interface SetUpDependencies extends Pick<HostContext, "home" | "config"> {
  readonly hypervisors: Pick<HostHypervisors, "connections">;
  readonly settings: Pick<SettingsService, "values" | "requireAuthentic">;
  readonly rpc: Caller<typeof backupCalls>;
}

interface Store {
  /** The plan in force, and its folder. */
  readonly plan: BackupPlan | undefined;
  directory(): BackupDirectory;
  folderIn(directory: string): string;
}

type Request = z.infer<(typeof backupCalls)["checkBackups"][0]>;
type Facts = z.infer<(typeof backupCalls)["checkBackups"][1]>;
type Result = Facts & { readonly host: HostId; readonly problem?: string };

const mountRemedy = "Mount the same storage there on every host that runs guests.";

/**
 * Creates the fleet's folder, and has each of `hosts` rehearse a backup there.
 * @returns a sentence for each host that has failed, which `anyway` has accepted @throws AgentError REFUSED
 */
export async function checkSetUp(
  { home, rpc }: SetUpDependencies,
  { plan: before }: Store,
  { setting, hosts, anyway }: { setting: FleetSetting; hosts: readonly HostId[]; anyway: boolean },
): Promise<readonly string[]> {
  const plan = planIn(setting);
  const stamp = plan.id ?? randomUUID();
  const ask = (host: HostId, action: Request["action"]): Promise<Result> =>
    rpc.call(host, "checkBackups", { setting, stamp, action }).then(
      (facts) => ({ ...facts, host }),
      (error: unknown) => ({ host, problem: `On ${host}: ${reasonOf(error)}.` }),
    );
  // A host that lacks the mount would create the folder on its system disk, and the others would be blamed.
  const rank = ({ hasFolder, isShared, isOnSystemDisk, host }: Result) =>
    (hasFolder ? 8 : 0) + (isShared ? 4 : 0) + (isOnSystemDisk === false ? 2 : 0) + +(host === home.self);
  const found = await Promise.all(hosts.map((host) => ask(host, "inspect")));
  const [first = { host: home.self }] = found.toSorted((a, b) => rank(b) - rank(a));
  const prepared = await ask(first.host, "prepare");
  const results = prepared.problem ? [prepared] : await Promise.all(hosts.map((host) => ask(host, "read")));
  const isReplaced = plan.directory === before?.directory && first.hasFolder === false;
  const refusal = refusalOf(plan, results, { anyway, isReplaced, isOnSystemDisk: first.isOnSystemDisk === true });
  if (refusal === undefined)
    return results.flatMap(({ host, problem }) =>
      problem ? `${host} makes no backups until this is corrected. ${problem}` : [],
    );
  await ask(first.host, "abandon");
  throw refusal;
}

/** @param isReplaced the plan in force has the same directory, and no host finds its backups there */
function refusalOf(
  { directory, mayBeExposed }: BackupPlan,
  results: readonly Result[],
  { anyway, isReplaced, isOnSystemDisk }: { anyway: boolean; isReplaced: boolean; isOnSystemDisk: boolean },
): AgentError | undefined {
  const refused = (message: string, remedy: string) =>
    new AgentError("REFUSED", `${message}, so nothing was set up`, { remedy });
  const problems = results.flatMap(({ problem }) => problem ?? []);
  const able = results.length - problems.length;
  if (able === 0 || (problems.length > 0 && !anyway))
    return refused("not every host can write to that directory", `${problems.join(" ")} ${mountRemedy}`);
  // Only a second host can show that the directory is more than an empty mount point.
  if (isReplaced && able < 2)
    return refused(
      `${directory} lacks the fleet's backups, and may be an empty mount point`,
      "Mount the backup storage. If that storage is new, first run `berth backup disable`.",
    );
  if (isOnSystemDisk && able < 2 && problems.length > 0)
    return refused(
      `${directory} is on a system disk, and may be an empty mount point`,
      `${problems.join(" ")} ${mountRemedy}`,
    );
  const exposed = results.flatMap(({ host, isExposed }) => (isExposed ? host : []));
  if (exposed.length === 0 || mayBeExposed) return undefined;
  return refused(
    `other users of ${exposed.join(", ")} could read the guests' disks in ${directory}`,
    "Mount it so that only root can, on SMB with file_mode=0600,dir_mode=0700 and without noperm. --allow-other-readers accepts the risk.",
  );
}

export async function answerSetUpCheck(
  deps: SetUpDependencies,
  store: Store,
  { setting, stamp, action }: Request,
): Promise<Facts> {
  deps.settings.requireAuthentic(setting);
  const plan = planIn(setting);
  const directory = new BackupDirectory(store.folderIn(plan.directory), () => ({ setUp: stamp }));
  if (action === "inspect") {
    const isSame = plan.directory === store.plan?.directory;
    const hasFolder =
      isSame &&
      (await store
        .directory()
        .requireUsable()
        .then(
          () => true,
          () => false,
        ));
    return {
      hasFolder,
      isShared: isSharedPath(directory.path),
      isOnSystemDisk: mountPointOf(directory.path, diskHost()) === "/",
    };
  }
  if (action === "abandon") return directory.withdraw(stamp).then(() => ({}));
  const point = missingMountAbove(plan.directory, diskHost());
  if (point !== undefined) throw new AgentError("OPERATION_FAILED", `nothing is mounted at ${point}`);
  if (action === "prepare") return directory.prepare(stamp).then(() => ({}));
  const isExposed = await directory.isExposed();
  // The guests of the embedded hypervisor have no images, so its hosts need no QEMU.
  await rehearseBackup(directory, { withImages: !deps.config.embedded });
  if (plan.scratch !== undefined && !deps.config.embedded)
    await requireScratch(plan.scratch, await readQemuUser(deps.hypervisors.connections.uriOf("kvm")));
  return { isExposed };
}

function planIn(setting: FleetSetting): BackupPlan {
  const { backups: plan } = fleetValues([setting]);
  if (plan !== undefined) return plan;
  throw new AgentError("OPERATION_INVALID", "this release cannot read that setting");
}
