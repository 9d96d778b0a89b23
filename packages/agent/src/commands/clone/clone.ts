import {
  cloudSeedOf,
  devicesIn,
  type FirstInterface,
  parseXml,
  withFirstInterface,
  writeInline,
  writeXml,
} from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import { addressProblem } from "@berth/policy";
import * as z from "zod";
import { newGuestFields } from "../../converge/new-guest-schema.ts";
import { refusal } from "../../operations/host-checks.ts";
import { writesIds } from "../../operations/member-checks.ts";
import type { FleetAccess } from "../fleet-access.ts";
import { commandRow, onGuest, planTask } from "../guest-command.ts";
import { checkInterfaces } from "../new/new-guest-checks.ts";
import { withDiskCaches } from "../shared/disk-cache.ts";
import { interfaceFields } from "../shared/interface-fields.ts";
import { keptRecordWarnings, RemoteGuest, refuseExisting } from "../shared/remote-guest.ts";
import { poolHost } from "../volumes/pools.ts";

const { name, hostClass, pool, ip } = newGuestFields.shape;

export const clone = commandRow({
  ...onGuest("clone", {
    name,
    host_class: hostClass.optional(),
    down: z.boolean().optional(),
    pool,
    ...interfaceFields,
    ip: ip.describe("Static addresses, for the clone of a guest from a cloud image."),
  }),
  summary: "Copies a guest and its disks under a new name. `mac`, `vlan` and `ip` apply to its first interface.",
  right: "policy",
  text: ({ guest, name }) => `clone ${guest} ${name}`,
  guests: ({ guest, name }) => [guest, name],
  steps: () => ["clone", "policy"],
  async plan(command, { fleet, id }) {
    const { name, down: isDown = false, host_class: hostClass, pool } = command;
    const guest = await RemoteGuest.find(command.guest, fleet);
    await refuseExisting(name, fleet);
    if (pool !== undefined) await poolHost(pool, fleet, guest.host);
    const { plan, step } = await planTask(guest, { kind: "clone", name, uuid: id, pool });
    const connected = await connect(plan.xml ?? "", command, fleet);
    const xml = await withDiskCaches(connected.xml, step.paths ?? [], fleet);
    const tag = writesIds(await fleet.rollout()) ? id : undefined;
    return {
      host: guest.host,
      sentences: [
        ...(await keptRecordWarnings(name, fleet)),
        ...plan.sentences,
        ...connected.sentences,
        isDown ? `${name} stays off until \`berth set ${guestWord(name)} --up\`.` : `${name} starts once it is copied.`,
      ],
      steps: [step, { kind: "policy", edit: { kind: "clone", name, xml, isDown, hostClass, id: tag } }],
    };
  },
});

async function connect(xml: string, wanted: FirstInterface & { guest: string; name: string }, fleet: FleetAccess) {
  const { guest, name, mac, vlan, ip } = wanted;
  const parse = (mac ?? vlan ?? ip) === undefined ? undefined : parseXml(xml);
  if (!parse?.ok) return { xml, sentences: [] };
  const definition = withFirstInterface(parse.root, wanted);
  const first = devicesIn(definition).find((device) => device.name === "interface");
  if (first === undefined) throw refusal(`${guest} has no interface`, "Give the clone one with `berth attach`.");
  if (ip !== undefined && cloudSeedOf(definition) === undefined)
    throw refusal(
      `${guest} is not set up by cloud-init, so its clone cannot be given an address`,
      "Clone it with --down, and change the address on the copied disk.",
    );
  const problem = ip && addressProblem(ip);
  if (problem) throw refusal(problem);
  const parts = [
    mac && `the MAC address ${mac}`,
    vlan && `VLAN ${vlan}`,
    ip && `the address ${ip.addresses.join(", ")}`,
  ];
  const warnings = await checkInterfaces({ name, devices: [writeInline(first)], ip }, fleet);
  return {
    xml: writeXml(definition),
    sentences: [`Its first interface gets ${parts.filter(Boolean).join(" and ")}.`, ...warnings],
  };
}
