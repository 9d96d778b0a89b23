import { brokenRules, decodeHostAdvert, type HostSummary, type MaintenanceSlot } from "@berth/claims";
import { timeOfDay } from "@berth/fleet/membership/holds";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { MaintenanceItem, ShutdownItem, SiteStatus } from "../items/site-items.ts";
import { backupStatus } from "./backups.ts";
import { poolItems } from "./pools.ts";
import { reachabilityByHost, seconds } from "./reachability.ts";

export function siteStatus(snapshot: AgentSnapshot): SiteStatus {
  const { claims, policy, books, failingReceivers = [], drawbacks = [], storedOrders = [] } = snapshot;
  const { shutdown, quorumLeftWith, maintenance } = claims;
  // The placement snapshot is costly, and most policies have no such rules.
  const hasRules = policy.promises.some(({ meta }) => meta.some((tag) => /^\s*(apart|with|prefer)\s*=/.test(tag)));
  // The guests of an isolated network form a group that no operator has asked for, and may well be on their own hosts.
  const isStated = ({ rule }: { readonly rule: string }) => !rule.startsWith("with=network/");
  const broken = hasRules && books !== undefined ? brokenRules(books()).filter(isStated) : [];
  // Other findings cover a guest's own host.
  const owners = new Map(drawbacks.length === 0 ? [] : claims.guests.map(({ guest, claim }) => [guest, claim?.owner]));
  const avoided = drawbacks
    .filter(({ guest, host }) => owners.has(guest) && owners.get(guest) !== host)
    .map(({ guest, host, why }) => ({ guest, host, reason: why }));
  const orders = storedOrders
    .filter(({ command }) => !command.startsWith("un"))
    .map(({ host, command, operator }) => ({ host, command, operator }));
  const [pools, backups] = [poolItems(snapshot), backupStatus(snapshot)];
  return {
    ...(pools.length > 0 && { pools }),
    ...(backups && { backups }),
    ...(shutdown && { shutdown: shutdownItem(shutdown) }),
    ...(quorumLeftWith && { quorum_left_with: quorumLeftWith }),
    ...(maintenance && { maintenance: maintenanceItem(maintenance, snapshot) }),
    ...(broken.length > 0 && { broken_rules: broken }),
    ...(avoided.length > 0 && { avoided_hosts: avoided }),
    ...(orders.length > 0 && { stored_orders: orders }),
    ...(failingReceivers.length > 0 && { failing_receivers: failingReceivers }),
  };
}

function shutdownItem({
  fleet,
  isPoweringOff,
  guests,
  hosts,
  isComplete,
}: NonNullable<HostSummary["shutdown"]>): ShutdownItem {
  return {
    fleet: fleet !== undefined,
    poweroff: isPoweringOff || fleet?.powersOff === true,
    ...(fleet?.remainingMs !== undefined && { remaining_seconds: seconds(fleet.remainingMs) }),
    guests,
    hosts,
    complete: isComplete,
  };
}

const overdueTexts = {
  draining: "its drain had not ended",
  running: "its command had not ended",
  rebooting: "it had not returned from its reboot",
  checking: "it had not passed its check",
};

function maintenanceItem({ dueAtMs, ...slot }: MaintenanceSlot, snapshot: AgentSnapshot): MaintenanceItem {
  const { step, reason } = slot;
  const waiting = [...reachabilityByHost(snapshot).values()]
    .filter(({ isReachable, advert }) => isReachable && advert && decodeHostAdvert(advert).awaitsSlot)
    .map(({ host }) => host);
  const item = { ...slot, due: new Date(dueAtMs).toISOString(), waiting };
  if (step === "failed") return { ...item, problem: reason };
  if (step === "free" || snapshot.wallClockMs < dueAtMs) return item;
  return { ...item, problem: `${overdueTexts[step]} by ${timeOfDay(dueAtMs)}${reason === "" ? "" : `: ${reason}`}` };
}
