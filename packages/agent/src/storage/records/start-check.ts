import { StartCheck, type StartCheckPorts } from "@berth/records/start/start-check";
import { diskHost, newerOverlays } from "@berth/storage";
import type { HostContext } from "../../core/host-context.ts";
import { realTimers, taskOf } from "../../core/tasks.ts";
import { promisedDefinition } from "../../policy/promised-definition.ts";
import { guestRule } from "../../policy/promised-guests.ts";
import { hostDiskPorts } from "./disk-ports.ts";

interface Dependencies
  extends Pick<HostContext, "agent" | "home" | "policy" | "events" | "eventLog">,
    Pick<StartCheckPorts, "records" | "recordExchange"> {}

export function hostStartCheck(dependencies: Dependencies): StartCheck {
  const { agent, home, policy, events, eventLog, records, recordExchange } = dependencies;
  return new StartCheck({
    ...realTimers,
    ...hostDiskPorts(dependencies),
    self: home.self,
    records,
    recordExchange,
    log: (entry) => eventLog.write(entry),
    promisedUuid(guest) {
      const promise = policy.promises.get(guest);
      return promise && promisedDefinition(promise).uuid;
    },
    statedXml: (guest) => policy.promises.get(guest)?.resources.spec?.xml,
    isDisposable(guest) {
      const promise = policy.promises.get(guest);
      return promise !== undefined && guestRule(promise, agent).rule.data === "disposable";
    },
    newerOverlays: (path, known) => taskOf(() => newerOverlays(path, diskHost(policy.resolveVolume), known)),
    onAccepted: (guest) => events.emit("record-changed", guest),
  });
}
