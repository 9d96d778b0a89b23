import type { GuestId } from "@berth/claims";
import { isSharedPath } from "@berth/host-policy/shared-path";
import { withheldChange } from "@berth/planner";
import { hasDirectIo, inspectImage } from "@berth/storage";
import type { Reconciler } from "../converge/reconciler.ts";
import { AppliedDefinitions } from "../guests/definitions/applied-definitions.ts";
import type { HostHypervisors } from "../guests/host-hypervisors.ts";
import { readLinkFacts, thisLinkHost } from "../guests/link-facts.ts";
import { authorizeTasks } from "./guest-tasks.ts";
import { shutdownObstacle } from "./shared/shutdown-check.ts";
import type { TaskDependencies } from "./shared/task-context.ts";

export interface InspectionDependencies extends TaskDependencies {
  readonly hypervisors: TaskDependencies["hypervisors"] & Pick<HostHypervisors, "connections">;
  readonly reconciler: Pick<Reconciler, "request" | "running">;
}

/** The check of an image must end before the call times out. */
const verifyMs = 30_000;

/** Serves the calls of `inspection-calls.ts`. */
export function serveInspections(deps: InspectionDependencies): void {
  const links = thisLinkHost(deps.config, async (name) => {
    const hypervisor = await deps.hypervisors.connections.get(deps.hypervisors.connections.uriOf("kvm"));
    return (await hypervisor.networkXml([name], "inactive")).texts.get(name);
  });
  deps.rpc.register({
    inspectImage(from, request) {
      authorizeTasks(deps, from);
      return inspectImage(request, verifyMs);
    },
    async inspectDirectory(from, { path, base }) {
      authorizeTasks(deps, from);
      const isShared = isSharedPath(`${path}/any`);
      return { isShared, hasDirectIo: isShared && (await hasDirectIo(path, base)) };
    },
    inspectLink: async (_from, link) => ({ facts: await readLinkFacts(link, links) }),
    async inspectShutdown(from, { guest, xml }) {
      authorizeTasks(deps, from);
      return { obstacle: await shutdownObstacle(deps, guest, xml) };
    },
    async retryLiveChanges(from, { guest }) {
      authorizeTasks(deps, from);
      return { hasAny: await retryLiveChanges(deps, guest) };
    },
  });
}

/** Convergence attempts a change only once. This marks the attempted ones as withheld, which it attempts again. */
async function retryLiveChanges(
  { config, domains, reconciler }: InspectionDependencies,
  guest: GuestId,
): Promise<boolean> {
  // A convergence run writes the same file when it ends.
  while (reconciler.running !== undefined) await reconciler.running;
  const [uuid = "", definitions] = [domains.byName.get(guest)?.uuid, new AppliedDefinitions(config)];
  const applied = definitions.get(uuid);
  if (applied?.running === undefined) return false;
  const tried = Object.fromEntries(Object.keys(applied.running.tried).map((change) => [change, withheldChange]));
  definitions.put(uuid, { ...applied, running: { ...applied.running, tried } });
  reconciler.request();
  return true;
}
