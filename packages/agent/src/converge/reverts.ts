/** Policy undoes changes that were made with libvirt's tools, but never silently, and never into a failing start. */

import type { LogEvent } from "@berth/claims";
import { deviceKey, devicesIn, parseXml } from "@berth/domain-xml";
import { driverOf, poolVolumes } from "@berth/drivers/driver-table";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import { operands } from "@berth/model";
import type { Plan } from "@berth/planner";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { diskHost } from "@berth/storage";
import { requirementsBeyond } from "../readiness/guest-requirements.ts";
import type { PassEvent } from "./pass-event.ts";

/** Returns, for each guest with a planned revert, what this host lacks for the reverted definition only. */
export async function findRevertObstacles(
  { items }: Plan,
  current: ReadonlyMap<string, string>,
  uri: string,
  config: BerthConfig,
): Promise<ReadonlyMap<string, string>> {
  const obstacles = new Map<string, string>();
  for (const { promise, steps } of items) {
    const step = steps.find((each) => each.kind === "define-domain");
    if (promise.kind !== "guest" || step?.reverts === undefined) continue;
    const driver = driverOf(promise.type, config).fit;
    if (driver?.applies(uri) !== true) continue;
    const fit = await driver.open(uri);
    const added = requirementsBeyond(fit.requirementsOf(step.xml), fit.requirementsOf(current.get(promise.name) ?? ""));
    if (added.length === 0) continue;
    const promisedNetworks = new Set(items.flatMap((item) => (item.goal === "active" ? item.promise.name : [])));
    const pools = poolVolumes(config);
    try {
      if (added.some(({ kind }) => kind === "volume")) await pools.refresh();
      const [shortfall] = (await fit.shortfalls(added, { disks: diskHost(pools.resolver), promisedNetworks })).values();
      if (shortfall !== undefined) obstacles.set(promise.name, shortfall.why);
    } finally {
      pools.close();
    }
  }
  return obstacles;
}

type HypervisorOf = (guest: string) => Promise<Hypervisor>;

/** Returns the event for a step that has changed an existing guest. */
export async function changeEvent(event: PassEvent, hypervisorOf: HypervisorOf): Promise<LogEvent | undefined> {
  if (event.kind !== "step" || event.report?.result !== "done" || !("domain" in event.step)) return undefined;
  const { name: guest, step } = event;
  if (step.kind === "define-domain" && step.reverts !== undefined) {
    const command = `berth import ${operands(guest)}`;
    const remedy = `To keep such a change, make it again and put the output of \`${command}\` into the policy; with --placement-only, no edit is reverted`;
    const text = `a change to ${guest} was reverted to policy (${step.reverts.join("; ")}). ${remedy}`;
    return { level: "warning", code: "DEFINITION_REVERTED", guest, text };
  }
  if (step.kind === "set-domain-autostart")
    return {
      level: "info",
      code: "GUEST_CHANGED",
      guest,
      text: `autostart of ${guest} was on, and is now off: ${step.reason}`,
    };
  if (step.kind === "change-device" && step.how === "detach") {
    // The regular poll reports a hypervisor that fails.
    const kept = await keptDevice(guest, step.xml, hypervisorOf).catch(() => undefined);
    const text = `the running guest ${guest} has not released its ${kept}, and loses it at its next start at the latest`;
    if (kept !== undefined) return { level: "info", code: "DEVICE_KEPT", guest, text };
  }
  const isRedefined = step.kind === "define-domain" && step.tag === "next boot";
  if (!isRedefined && step.asks === undefined && step.kind !== "grow-volume") return undefined;
  const subject = isRedefined
    ? `the definition of ${guest}`
    : step.kind === "grow-volume"
      ? `the disk of ${guest}`
      : `the running guest ${guest}`;
  return {
    level: "info",
    code: "GUEST_CHANGED",
    guest,
    text: `${subject} was changed to match policy (${step.reason})`,
  };
}

/** libvirt waits a few seconds for a guest to release a device, and then reports success in any case. */
async function keptDevice(guest: string, xml: string, hypervisorOf: HypervisorOf): Promise<string | undefined> {
  const { texts } = await (await hypervisorOf(guest)).domainXml([guest], "active", { fresh: new Set([guest]) });
  const [domain, device] = [parseXml(texts.get(guest) ?? ""), parseXml(xml)];
  if (!domain.ok || !device.ok) return undefined;
  const [{ name }, key] = [device.root, deviceKey(device.root)];
  const isKept = key !== "" && devicesIn(domain.root).some((each) => each.name === name && deviceKey(each) === key);
  return isKept ? `${name} ${key}` : undefined;
}
