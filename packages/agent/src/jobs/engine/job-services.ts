import type { Host } from "@berth/claims";
import type { RecordStore } from "@berth/fleet/store/record-store";
import type { FleetAccess } from "../../commands/fleet-access.ts";
import type { GuestTasks } from "../../commands/guest-tasks.ts";
import { conversionSweep } from "../../commands/import/conversion-directories.ts";
import { type InspectionDependencies, serveInspections } from "../../commands/inspections.ts";
import type { HostContext } from "../../core/host-context.ts";
import type { Caller } from "../../core/rpc.ts";
import { authoriseCallTo } from "../../operations/check-request.ts";
import type { FleetDetails } from "../../operations/fleet-details.ts";
import type { Operations, SnapshotSource } from "../../operations/operations.ts";
import type { PolicySigning } from "../../operations/policy-signing.ts";
import type { RolloutController } from "../../rollout/rollout-controller.ts";
import { guestItems } from "../../status/views/fleet-guests.ts";
import { claimItems, hostItems } from "../../status/views/fleet-hosts.ts";
import type { SwitchWatches } from "../../storage/records/switch-watches.ts";
import type { jobCalls } from "./job-calls.ts";
import { JobEngine } from "./job-engine.ts";
import { JobList } from "./job-list.ts";
import { JobRequests } from "./job-requests.ts";
import { JobSigning } from "./job-signing.ts";
import { JobStore } from "./job-store.ts";

interface Dependencies extends InspectionDependencies, Pick<HostContext, "network" | "clock" | "events"> {
  readonly machine: Host;
  readonly store: Pick<RecordStore, "load">;
  readonly rpc: InspectionDependencies["rpc"] & Caller<typeof jobCalls>;
  readonly operations: Operations;
  readonly guestTasks: GuestTasks;
  readonly details: FleetDetails;
  readonly switchWatches: Pick<SwitchWatches, "openJobs">;
  readonly policySigning: PolicySigning;
  readonly rollout: Pick<RolloutController, "refresh">;
}

export function createJobServices(deps: Dependencies, source: SnapshotSource) {
  const base = { ...deps, fleet: ownFleetAccess(deps, source) };
  const stored = { ...base, jobStore: new JobStore(base) };
  const parts = { ...stored, jobSigning: new JobSigning(stored), jobList: new JobList(stored) };
  const jobEngine = new JobEngine(parts, source);
  const requests = new JobRequests({ ...parts, jobEngine });
  serveInspections(deps);
  for (const user of [deps.backups, deps.switchWatches]) user.openJobs = () => parts.jobStore.unfinished;
  return {
    requests,
    engine: jobEngine,
    list: parts.jobList,
    store: parts.jobStore,
    signing: parts.jobSigning,
    services: [conversionSweep(deps), parts.jobStore, parts.jobSigning, jobEngine],
  };
}

function ownFleetAccess(
  { backups, details, rpc, operations, policySigning }: Dependencies,
  source: SnapshotSource,
): FleetAccess {
  return {
    backups,
    snapshot: async () => source.snapshot(),
    rollout: async () => source.rollout?.() ?? source.snapshot(),
    hosts: async () => hostItems(source.snapshot()),
    guests: async () => guestItems(source.snapshot()),
    claims: async () => claimItems(source.snapshot()),
    details: (guest) => details.of([guest], source.snapshot(), { maxAgeMs: 0, waitMs: 0 }),
    async guestCall(host, call, request) {
      authoriseCallTo(host, source.rollout?.() ?? source.snapshot());
      return rpc.call(host, call, request);
    },
    async inspect(host, call, request) {
      authoriseCallTo(host, source.rollout?.() ?? source.snapshot());
      return rpc.call(host, call, request);
    },
    operate: (request) => operations.submit(request),
    signPolicy: (policy) => policySigning.request(policy),
  };
}
