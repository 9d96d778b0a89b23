import { childNamed, elementsOf, pairChildren, parseCpuList, parseXml, writeXml } from "@berth/domain-xml";
import type { DomainStep, Step } from "@berth/planner";
import type { Connection, Domain } from "node-libvirt";
import { refuseBackupDisks } from "./backup-disks.ts";
import { isDaemonError } from "./libvirt-failure.ts";
import { rootOf } from "./migration/running-disks.ts";
import { refreshPoolsOf } from "./pool-refresh.ts";

/** Timeout of a call that involves the guest's process. The process responds in milliseconds unless it hangs. */
const guestDeadlineMs = 10_000;

/** libvirt's numeric disk limits. A limit that a call omits keeps its value, so removed limits are set to 0. */
const diskLimits = ["bytes", "iops"].flatMap((unit) =>
  ["total", "read", "write"].flatMap((direction) => [`${direction}_${unit}_sec`, `${direction}_${unit}_sec_max`]),
);

const deadline = { deadlineMs: guestDeadlineMs };
const live = { live: true };

type LiveCall<Kind> = (
  connection: Connection,
  domain: Domain,
  step: Extract<DomainStep, { readonly kind: Kind }>,
) => Promise<void>;

const calls: { readonly [Kind in LiveKind]: LiveCall<Kind> } = {
  "set-vcpus": ({ domains }, domain, { count, live: now, config }) =>
    domains.setVcpus(domain, count, { live: now, config }, deadline),
  "set-memory": ({ domains }, domain, { kib, live: now, config }) =>
    domains.setMemoryKib(domain, kib, { live: now, config }, deadline),
  "set-metadata": ({ domains }, domain, { what, value, prefix, namespace }) =>
    domains.setMetadata(domain, what, value === "" ? null : value, prefix, namespace, live, deadline),
  "limit-disk": ({ domains }, domain, step) => {
    const limits = Object.entries(step.limits).filter(([name]) => diskLimits.includes(name));
    const none = Object.fromEntries(diskLimits.filter((name) => !name.endsWith("_max")).map((name) => [name, 0]));
    const wanted = { ...none, ...Object.fromEntries(limits.map(([name, value]) => [name, Number(value)])) };
    return domains.setBlockIoTune(domain, step.disk, new Map(Object.entries(wanted)), live, deadline);
  },
  "limit-guest": ({ domains }, domain, { of, limits }) => {
    const set = of === "cpu" ? domains.setSchedulerParameters : domains.setMemoryParameters;
    return set(domain, new Map(Object.entries(limits)), live, deadline);
  },
  "change-device": async (connection, domain, { how, xml }) => {
    const { domains } = connection;
    if (how === "detach") return domains.detachDevice(domain, xml, live, deadline);
    await refreshPoolsOf(connection, rootOf(xml));
    await refuseBackupDisks(connection, rootOf(xml));
    return how === "update" ? domains.updateDevice(domain, xml, live, deadline) : attach(connection, domain, xml);
  },
  "set-iothreads": async ({ domains }, domain, { add, remove }) => {
    for (const id of remove) await domains.removeIoThread(domain, id, live, deadline);
    for (const id of add) await domains.addIoThread(domain, id, live, deadline);
  },
  "pin-thread": ({ domains }, domain, step) => {
    const processors = cpusOf(step);
    if (step.of === "emulator") return domains.pinEmulator(domain, processors, live, deadline);
    const pin = step.of === "vcpu" ? domains.pinVcpu : domains.pinIoThread;
    return pin(domain, step.thread, processors, live, deadline);
  },
};

type LiveKind =
  | "set-vcpus"
  | "set-memory"
  | "set-metadata"
  | "limit-disk"
  | "limit-guest"
  | "change-device"
  | "set-iothreads"
  | "pin-thread";

export type LiveStep = Extract<DomainStep, { readonly kind: LiveKind }>;

export function isLiveStep(step: Step): step is LiveStep {
  return step.kind in calls;
}

/** Applies a step to the running guest. The persistent definition has already been updated. */
export async function changeLive(connection: Connection, domain: Domain, step: LiveStep): Promise<void> {
  await (calls[step.kind] as LiveCall<LiveKind>)(connection, domain, step);
}

/** Size of the CPU mask that removes a pinning. The kernel ignores CPUs that the host does not have. */
const cpusMax = 1024;

function cpusOf({ processors }: { readonly processors?: string }): readonly number[] {
  const stated = processors === undefined ? undefined : parseCpuList(processors);
  return stated === undefined ? Array.from({ length: cpusMax }, (_, index) => index) : [...stated];
}

/**
 * Attaches a device at the address it has in the persistent definition, so that the guest sees the same device after a
 * restart. If that fails, libvirt picks a free address.
 */
async function attach({ domains }: Connection, domain: Domain, xml: string): Promise<void> {
  const withAddress = deviceLike(xml, await domains.xml(domain, { inactive: true, secure: true }));
  try {
    await domains.attachDevice(domain, withAddress ?? xml, { live: true }, deadline);
  } catch (error) {
    if (withAddress === undefined || !isDaemonError(error)) throw error;
    await domains.attachDevice(domain, xml, { live: true }, deadline);
  }
}

function deviceLike(xml: string, definition: string): string | undefined {
  const [device, root] = [parseXml(xml), parseXml(definition)];
  const devices = root.ok ? childNamed(root.root, "devices") : undefined;
  if (!device.ok || devices === undefined) return undefined;
  const children = elementsOf(devices).filter(({ name }) => name === device.root.name);
  const wanted = { ...devices, children: [device.root] };
  const found = pairChildren("domain/devices", wanted, { ...devices, children }).pairs[0]?.observed;
  return found && writeXml(found);
}
