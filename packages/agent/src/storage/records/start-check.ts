import { guestRule } from "@berth/host-policy/promised-guests";
import { RebuildCheck, type RebuildCheckPorts } from "@berth/records/rebuild/rebuild-check";
import type { StartCheckPorts } from "@berth/records/start/check-ports";
import {
  cachedMetadataOf,
  classifyDisk,
  diskHost,
  isSameEntry,
  mayBeVolume,
  newerOverlays,
  readSwitchBarriers,
  realPath,
  removeSwitchBarrier,
} from "@berth/storage";
import type { HostContext } from "../../core/host-context.ts";
import { realTimers, taskOf } from "../../core/tasks.ts";
import { type DiskDependencies, hostDiskPorts } from "./disk-ports.ts";
import { readReceipt } from "./disk-receipts.ts";
import { hostPolicyPorts } from "./policy-ports.ts";
import { sharedImages } from "./switch-watches.ts";

interface Dependencies
  extends Pick<HostContext, "agent" | "config" | "domains" | "network" | "events" | "eventLog">,
    DiskDependencies,
    Pick<StartCheckPorts, "records" | "recordExchange" | "localStates"> {
  readonly ownership: Pick<HostContext["ownership"], "guest">;
  readonly rebuild: { readonly checkPorts: RebuildCheckPorts };
}

export function hostStartCheck(dependencies: Dependencies): RebuildCheck {
  const { agent, home, policy, events, eventLog, records, recordExchange, localStates, network } = dependencies;
  return new RebuildCheck({
    ...dependencies.rebuild.checkPorts,
    ...realTimers,
    ...hostDiskPorts(dependencies),
    ...hostPolicyPorts(dependencies),
    self: home.self,
    records,
    recordExchange,
    log: (entry) => eventLog.write(entry),
    localStates,
    reachablePeers: () => network.liveness().flatMap(({ member, state }) => (state === "up" ? [member.hostId] : [])),
    statedXml: (guest) => policy.promises.get(guest)?.resources.spec?.xml,
    isDisposable(guest) {
      const promise = policy.promises.get(guest);
      return promise !== undefined && guestRule(promise, agent).rule.data === "disposable";
    },
    receivedDisks: (guest) => readReceipt(dependencies.config.stateDir, guest),
    guest: (guest) => dependencies.ownership.guest(guest),
    cachedMetadata: (source) =>
      mayBeVolume(source) ? cachedMetadataOf(classifyDisk(source, diskHost(policy.resolveVolume))) : undefined,
    newerOverlays: (path, known) => taskOf(() => newerOverlays(path, diskHost(policy.resolveVolume), known)),
    realPath: (path) => taskOf(() => realPath(path, diskHost(policy.resolveVolume))),
    isSameEntry: (one, other) => taskOf(() => isSameEntry(one, other, diskHost(policy.resolveVolume))),
    barriers: {
      read: (record) => taskOf(() => readSwitchBarriers(sharedImages(record, policy), diskHost())),
      remove: (image) => taskOf(() => removeSwitchBarrier(image, diskHost())),
    },
    onAccepted: (guest) => events.emit("record-changed", guest),
  });
}
