/** Adds a guest from an OVA. Its promise is made from the hardware that the OVA states, and from no XML of virt-v2v. */
import { displayDevices, driveDevice, guestMac, nicDevice, writeInline } from "@berth/domain-xml";
import { stoppedOf } from "@berth/fleet/membership/stops";
import { fileName, formatBytes, guestWord } from "@berth/model";
import * as z from "zod";
import { type NewGuest, newGuestFields, panicDevice } from "../../converge/new-guest-schema.ts";
import type { TaskPlan } from "../../guests/guest-calls.ts";
import { withId } from "../../jobs/policy-edits/identity-edits.ts";
import { refusal } from "../../operations/host-checks.ts";
import { requireLevel } from "../../operations/member-checks.ts";
import { commandRow, pathField, planTask } from "../guest-command.ts";
import { checkOnHosts } from "../new/new-guest-checks.ts";
import { bridgeName, newGuestDefaults } from "../new/new-guest-request.ts";
import { withDiskCache } from "../shared/disk-cache.ts";
import { guestHosts, keptRecordWarnings, RemoteGuest, refuseExisting } from "../shared/remote-guest.ts";
import { poolHost } from "../volumes/pools.ts";

const { name, hostClass, pool, network } = newGuestFields.shape;

export const nameOfOva = (path: string) => fileName(path).replace(/\.ova$/i, "");

const request = z
  .strictObject({
    kind: z.literal("import"),
    ova: pathField.describe("The OVA, on the host that receives the request."),
    name: name.optional().describe("By default, the name of the file without `.ova`."),
    pool: pool.unwrap().describe("The pool of the guest's disks."),
    network: network.describe("The virtual network of all interfaces. By default, `default`."),
    bridge: bridgeName.optional().describe("A bridge of the hosts, instead of `network`."),
    host_class: hostClass.optional().describe("The class of the hosts that may run the guest; by default, any."),
  })
  .superRefine((command, context) => {
    const problem = (field: string, message: string) => context.addIssue({ code: "custom", path: [field], message });
    if (command.network !== undefined && command.bridge !== undefined)
      problem("network", "cannot be combined with bridge");
    if (!name.safeParse(command.name ?? nameOfOva(command.ova)).success && command.name === undefined)
      problem("name", "is required, because the file's name cannot be that of a guest");
  });

type Request = z.infer<typeof request>;
type Imported = NonNullable<TaskPlan["imported"]>;

const guestOf = ({ name, ova }: Request) => name ?? nameOfOva(ova);

export const importOva = commandRow({
  summary:
    "Converts a guest from an OVA with virt-v2v, into a pool. The guest keeps its MAC addresses, and is stopped.",
  request,
  right: "policy",
  text: (command) => `import ${guestOf(command)}`,
  guests: (command) => [guestOf(command)],
  steps: () => ["convert-ova", "policy", "await-promise", "stop"],
  async plan(command, { fleet, id }) {
    const [name, { ova: path, pool }, snapshot] = [guestOf(command), command, await fleet.snapshot()];
    const { self: host } = snapshot;
    // @until 0.7.0: release 0.5.0 does not know these steps.
    requireLevel(6, "`berth import --ova`", await fleet.rollout());
    await refuseExisting(name, fleet);
    const start = `\`berth start ${guestWord(name)}\``;
    // The job would leave that stop in place, and the guest would start when it ends.
    if (stoppedOf(snapshot, name)?.until)
      throw refusal(`an earlier guest named ${name} is stopped for a limited time`, `End that with ${start}.`);
    const able = await poolHost(pool, fleet);
    if (able !== host || !(await guestHosts(fleet)).up.includes(host))
      throw refusal(`${host} runs no guests of the pool ${pool}`, `Run the command on ${able}, with the OVA there.`);
    const task = { kind: "convert-ova", path, pool, id } as const;
    const { plan, step } = await planTask(new RemoteGuest(name, host, fleet), task);
    const imported = plan.imported as Imported;
    const disks = await Promise.all(imported.disks.map((xml) => withDiskCache(xml, fleet)));
    const guest = definitionOf(command, { ...imported, disks }, id);
    const linkWarnings =
      imported.nics.length === 0 ? [] : await checkOnHosts({ ...guest, devices: nicsOf(command, imported, id) }, fleet);
    return {
      host,
      sentences: [
        ...(await keptRecordWarnings(name, fleet)),
        ...hardwareSentences(command, imported),
        ...plan.sentences,
        ...new Set(linkWarnings),
        `${name} stays off, because the original may still run. Start it with ${start}.`,
      ],
      // The guest is promised as down until it has its stop.
      steps: [
        { ...step, task: { ...task, stamp: imported.stamp } },
        { kind: "policy", edit: { kind: "new", guest, isDown: true } },
        { kind: "await-promise", task: { kind: "await-promise" } },
        { kind: "stop" },
        { kind: "policy", edit: { kind: "bring-up" } },
      ],
    };
  },
});

function linkOf({ bridge, network = "default" }: Request): ["network" | "bridge", string] {
  return bridge === undefined ? ["network", network] : ["bridge", bridge];
}

function nicsOf(command: Request, { nics }: Imported, id: string): readonly string[] {
  return nics.map(({ mac }, index) => writeInline(nicDevice(...linkOf(command), mac ?? guestMac("", index, id))));
}

function definitionOf(command: Request, imported: Imported, id: string): NewGuest {
  const { cpus, memoryMib, isUefi, disks } = imported;
  return {
    name: guestOf(command),
    hostClass: command.host_class ?? newGuestDefaults.hostClass,
    cpus,
    memoryMib,
    // A promise states no size for a disk in a pool.
    diskMib: 1,
    pool: command.pool,
    ...(isUefi && { uefi: true }),
    devices: [
      ...disks,
      ...nicsOf(command, imported, id),
      ...[driveDevice("sda"), ...displayDevices(true)].map(writeInline),
      "<input type='tablet' bus='usb'/>",
      panicDevice,
    ],
    tags: [...withId([], id)],
    user: newGuestDefaults.user,
    keys: [],
  };
}

function hardwareSentences(command: Request, { cpus, memoryMib, isUefi, nics }: Imported): readonly string[] {
  const [name, link] = [guestOf(command), linkOf(command).join(" ")];
  const firmware = isUefi ? "UEFI firmware with new variables and a new TPM" : "BIOS firmware";
  const networks = new Set(nics.map(({ network }) => network));
  return [
    `${name} gets ${cpus} CPU${cpus === 1 ? "" : "s"}, ${formatBytes(memoryMib * 2 ** 20)} of memory and ${firmware}.`,
    ...nics.map(({ mac }, index) =>
      mac === undefined
        ? `warning: Interface ${index + 1} gets a new MAC address on the ${link}, because the OVA states none.`
        : `Interface ${index + 1} keeps the MAC address ${mac} on the ${link}.`,
    ),
    ...(networks.size > 1 ? [`warning: The ${link} replaces different networks: ${[...networks].join(", ")}.`] : []),
  ];
}
