import { tpmDevice, writeInline } from "@berth/domain-xml";
import { promisedDefinition } from "@berth/host-policy/promised-definition";
import type { GuestPromise } from "@berth/model";
import { defaultPlannerSettings, volumePath } from "@berth/planner";
import { canonify, deviceTag, firmwareTag, formatPolicy, quoted, tagValues } from "@berth/policy";
import { type Appending, freeLabel, selfStarting, shortDigest } from "./generated-policy.ts";
import { emptyDrive, hasLogin, type NewGuest, panicDevice } from "./new-guest-schema.ts";
import { inspectUserData } from "./user-data.ts";

/** Each class with the tags that a release without it would ignore, newest first. */
const guards = [
  ["berth_guest_tags_2", [firmwareTag, "cloud_address", "cloud_default_user"]],
  ["berth_guest_tags", [deviceTag, "cloud_password", "cloud_user_data"]],
] as const;

/** @throws UserDataError */
export function newGuestPolicy(guest: NewGuest, appending?: Appending, isDown = false): string {
  const { name, image, network, devices = [] } = guest;
  const label = freeLabel(
    canonify(name) === name ? `guest_${name}` : `guest_${canonify(name)}_${shortDigest(name)}`,
    appending,
  );
  const tags = [
    ...(image === undefined ? [] : cloudTags(guest)),
    ...devices.map((xml) => `${deviceTag}=${xml}`),
    ...(guest.uefi ? [`${firmwareTag}=efi`, `${deviceTag}=${writeInline(tpmDevice())}`] : []),
    ...(guest.tags ?? []),
  ];
  // An older release may start the guest without these two devices.
  const needed = tags.filter((tag) => ![panicDevice, emptyDrive].some((xml) => tag === `${deviceTag}=${xml}`));
  const guard =
    guest.pool !== undefined
      ? guards[0][0]
      : guards.find(([, names]) => names.some((tag) => tagValues(needed, tag).length > 0))?.[0];
  const disk = `\n  env_disk     => "${guest.diskMib}"; # MiB${image === undefined ? "" : `\n  env_baseline => ${quoted(image)};`}`;
  const nic =
    network === undefined ? "" : `body environment_interface ${label}\n{\n  env_network => ${quoted(network)};\n}\n`;
  const text = `${selfStarting("new", label, appending)}
bundle agent ${label}
{
guest_environments:
  # cf-agent and older releases lack this class. They would start the guest without its ${guard === undefined ? "key" : "tags"}.
  ${guard ?? "berth_cloud_init"}::
    ${quoted(name)}
      environment_type      => "kvm",
      environment_host      => ${quoted(guest.hostClass)},
      environment_state     => "${isDown ? "down" : "create"}",
      environment_resources => ${label},${nic && `\n      environment_interface => ${label},`}
      meta                  => { ${tags.map(quoted).join(", ")} };
}

body environment_resources ${label}
{
  env_cpus     => "${guest.cpus}";
  env_memory   => "${guest.memoryMib * 1024}"; # KiB${guest.pool === undefined ? disk : ""}
}

${nic}`;
  const formatted = formatPolicy(text, "new.cf");
  return formatted.kind === "formatted" ? formatted.text : text;
}

function cloudTags({ user, keys, password, userData, hotplug, ip }: NewGuest): readonly string[] {
  const createsLogin = hasLogin({ keys, password });
  const facts = userData === undefined ? undefined : inspectUserData(Buffer.from(userData, "base64"), createsLogin);
  const keepsDefaultUser = createsLogin && facts?.needsDefaultUser;
  return [
    ...(createsLogin ? [`cloud_user=${user}`] : []),
    ...keys.map((key) => `cloud_key=${key}`),
    ...(password === undefined ? [] : [`cloud_password=${password}`]),
    ...(userData === undefined ? [] : [`cloud_user_data=${userData}`]),
    ...(hotplug ? ["cloud_hotplug=online"] : []),
    ...(keepsDefaultUser ? ["cloud_default_user=keep"] : []),
    ...(ip?.addresses.map((address) => `cloud_address=${address}`) ?? []),
    ...(ip?.gateways.map((address) => `cloud_gateway=${address}`) ?? []),
    ...(ip?.dns.map((address) => `cloud_dns=${address}`) ?? []),
  ];
}

export function writtenPaths(promise: GuestPromise, volumeDirectory: string): readonly string[] {
  const built = volumePath(promise, { ...defaultPlannerSettings, volumeDirectory });
  if (built !== undefined) return [built];
  return promisedDefinition(promise).disks.flatMap(({ exclusive, place }) => (exclusive ? [place] : []));
}
