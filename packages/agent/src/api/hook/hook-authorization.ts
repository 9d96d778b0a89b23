import { setTimeout as delay } from "node:timers/promises";
import type { GuestId } from "@berth/claims";
import { parseXml } from "@berth/domain-xml";
import type { StartCheck } from "@berth/records/start/start-check";
import { disksOf } from "@berth/records/written-disks";
import { reasonOf } from "@berth/runtime/agent-error";
import { DiskAccessError, diskHost, refuseBackupFiles, unfinishedCopyProblem } from "@berth/storage";
import type { HostContext } from "../../core/host-context.ts";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import type { OwnStarts } from "../../guests/own-starts.ts";
import type { MigrationService } from "../../migration/migration-service.ts";
import type { AcquireDisks, DiskAccess } from "../../storage/disk-access.ts";
import type { ReplicaController } from "../../storage/replica-controller.ts";
import type { HookVerdict } from "../running-agent.ts";
import { identityConflict, startIdentity } from "./hook-identity.ts";
import { hookVerdict } from "./hook-verdict.ts";

interface HookContext extends Pick<HostContext, "home" | "policy" | "ownership"> {
  readonly startCheck: StartCheck;
  readonly diskAccess: Pick<DiskAccess, "use">;
  readonly replicas: Pick<ReplicaController, "guard">;
  readonly ownStarts: Pick<OwnStarts, "has">;
  readonly moves: Pick<MigrationService, "arrivals" | "hasUnresolvedDisks">;
  readonly promisedBefore: ReadonlySet<GuestId>;
}

/** Time allowed for acquiring disks. The hook waits 3 s for the whole response. */
const acquireMs = 2_000;

/** For an incoming migration libvirt calls `migrate`, then `prepare`. The owner's consent to the first covers both. */
export async function authorizeHook(
  context: HookContext,
  guest: GuestId,
  operation: string,
  xml: string,
): Promise<HookVerdict> {
  const { ownership, home, diskAccess } = context;
  const { arrivals } = context.moves;
  if (operation === "prepare" && arrivals.takeStart(guest)) return { kind: "allowed" };
  const verdict = checkOwnership(context, guest, xml);
  const owner = ownership.guest(guest)?.claim?.owner ?? home.self;
  const isManual = verdict.kind === "allowed" && ownership.owns(guest) && !context.ownStarts.has(guest);
  if (isManual && (operation === "prepare" || operation === "restore"))
    return diskAccess.use(guest, "start", (acquire) =>
      checkData(context, guest, xml, withTimeout(context.replicas.guard(guest, acquire))),
    );
  if (operation !== "migrate" || verdict.kind === "allowed" || owner === home.self) return verdict;
  try {
    await arrivals.admitManual(guest, owner, () =>
      diskAccess.use(guest, "migration", (acquire) => withTimeout(acquire)(xml)),
    );
    return { kind: "allowed" };
  } catch (error) {
    return { kind: "refused", sentence: `${guest} stays on ${owner}: ${reasonOf(error)}` };
  }
}

function withTimeout(acquire: AcquireDisks): AcquireDisks {
  const late = delay(acquireMs, undefined, { ref: false });
  const refuse = () => {
    const remedy = "let Berth start or move it (`berth hold --end`, `berth move`)";
    throw new DiskAccessError(
      "ABORTED",
      `its disks were not ready within the ${acquireMs / 1_000} s that libvirt's hook allows; ${remedy}`,
    );
  };
  return (xml) => Promise.race([acquire(xml), late.then(refuse)]);
}

async function checkData(
  { startCheck, ownership, policy }: HookContext,
  guest: GuestId,
  xml: string,
  acquire: AcquireDisks,
): Promise<HookVerdict> {
  const required = ownership.guest(guest)?.record?.version;
  try {
    const sources = disksOf(xml).map(({ source }) => source);
    const unfinished = await unfinishedCopyProblem(sources, diskHost(policy.resolveVolume));
    if (unfinished !== undefined) return { kind: "refused", sentence: unfinished };
    const parse = parseXml(xml);
    if (parse.ok) await refuseBackupFiles(parse.root, diskHost(policy.resolveVolume));
    await promiseOf(startCheck.admitManual(guest, required, xml, (text) => taskOf(() => acquire(text))));
    return { kind: "allowed" };
  } catch (error) {
    const what = error instanceof DiskAccessError ? "cannot start" : "would not start from the state it last wrote";
    return { kind: "refused", sentence: `${guest} ${what}: ${reasonOf(error)}` };
  }
}

/** Also checks the UUID and disks: a domain with a different name may still be a guest that another host owns. */
function checkOwnership(context: HookContext, guest: GuestId, xml: string): HookVerdict {
  const { home, policy, ownership, ownStarts, moves, promisedBefore } = context;
  const isOwnStart = ownStarts.has(guest);
  // libvirt may reach the hook long after the agent's call, when this host has a new lease but not the claim.
  // Only a container would execute then, because other guests start paused.
  const isContainer = policy.promises.get(guest)?.type === "zone" || xml.startsWith("<domain type='lxc'");
  const refusal = isOwnStart && isContainer ? ownership.refusesExecution(guest) : undefined;
  if (refusal !== undefined) return { kind: "refused", sentence: `${guest} may no longer start here: ${refusal}` };
  const verdict = hookVerdict({
    guest,
    self: home.self,
    promise: policy.promises.get(guest),
    isGuarded: !policy.promises.has(guest) && policy.guests.has(guest),
    view: ownership.guest(guest),
    isOwnStart,
    leased: policy.modeOf(guest) === "gossip" || ownership.standing().leaseRemainingMs > 0,
    policyKnown: policy.inForce.generation > 0,
    promisedBefore: promisedBefore.has(guest),
  });
  if (isOwnStart || verdict.kind === "refused") return verdict;
  if (moves.hasUnresolvedDisks(guest))
    return {
      kind: "refused",
      sentence: `a migration of ${guest} is unresolved: its disks here may be incomplete or stale`,
    };
  const sentence = identityConflict({
    guest,
    self: home.self,
    ...startIdentity(xml, diskHost(policy.resolveVolume)),
    promised: [...policy.guests.values()],
    ownerOf: (other) => ownership.guest(other)?.claim?.owner ?? undefined,
    gossip: ownership.gossip().map(({ entry }) => entry),
  });
  return sentence === undefined ? verdict : { kind: "refused", sentence };
}
