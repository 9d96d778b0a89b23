import type { HostEvent, PromisedGuest } from "@berth/claims";
import { openHypervisor } from "@berth/drivers/driver-table";
import type { EnvironmentPromise } from "@berth/model";
import { ReadinessCheck } from "@berth/records/readiness/readiness-check";
import type { RebuildCheckPorts } from "@berth/records/rebuild/rebuild-check";
import { immediately } from "@berth/records/task";
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { HostRequirements } from "../../src/readiness/host-requirements.ts";
import { ReadinessService } from "../../src/readiness/readiness-service.ts";
import { hostStartCheck } from "../../src/storage/records/start-check.ts";
import type { StateRecordStore, StoredRecord } from "../../src/storage/records/state-record-store.ts";
import { hostContext, peer } from "../core/host-context.ts";

const promised = (guest: string) => ({ guest, classMatch: true, wanted: "running" }) as PromisedGuest;

type Check = Pick<ReadinessCheck, "run">;

/** Creates the readiness service of h2, with guests that h1 owns. The caller drives the clock. */
export function readinessHost(uri: string, wrap: (check: Check) => Check = (check) => check) {
  const context = hostContext();
  context.peers.push(peer("h1", { features: ["readiness"] }));
  const records = new Map<string, StoredRecord>();
  const fed: HostEvent[] = [];
  const config = { uris: { kvm: uri }, volumeDir: "/nonexistent" } as BerthConfig;
  const agent = { guestDefaults: { onIsolated: { kind: "pause" } }, guestRules: {} } as AgentConfig;
  const claim = { owner: "h1", inc: 1, epoch: 1, runId: "" };
  const ownership = { guest: (guest: string) => ({ guest, phase: "idle", owned: false, reason: "", claim }) as const };
  const startCheck = hostStartCheck({
    ownership,
    config: { ...config, stateDir: "/nonexistent" },
    rebuild: { checkPorts: { keeper: { rebuild: undefined, isUndecided: false } } as RebuildCheckPorts },
    imageDigests: { of: async () => undefined },
    localStates: { obstacles: () => immediately(() => new Map<string, string>()) },
    ...context,
    agent,
    recordExchange: { request: () => {} },
    records: {
      get: (guest: string) => records.get(guest),
      withUuid: (uuid: string) => [...records.values()].filter((record) => record.uuid === uuid),
      formerlyNamed: () => [],
    } as unknown as StateRecordStore,
  });
  const requirements = new HostRequirements({
    ...context,
    config,
    ownership,
    startCheck,
    hypervisors: { of: () => openHypervisor(uri, config) },
    policyService: { refreshPools: async () => {} },
  });
  const check = new ReadinessCheck({
    startCheck,
    requirements,
    guest: ownership.guest,
    replicas: { obstacles: () => immediately(() => new Map()) },
    activeGuests: () => context.domains.activeGuests(),
  });
  const protocol = { handle: (event: HostEvent) => void fed.push(event) };
  const service = new ReadinessService({ ...context, ownership, protocol, startCheck, requirements }, wrap(check));
  const { readiness } = service;
  const setPolicy = (promises: readonly EnvironmentPromise[]) => {
    const { policy } = context;
    policy.inForce = { ...policy.inForce, promises };
    policy.promises = new Map(promises.flatMap((each) => (each.kind === "guest" ? [[each.name, each]] : [])));
    policy.guests = new Map([...policy.promises.keys()].map((name) => [name, promised(name)]));
    readiness.onGuestsChanged();
  };
  return { ...context, records, fed, service, readiness, setPolicy };
}
