import type { CloudLogin, GuestPromise } from "@berth/model";
import { defaultPlannerSettings, volumePath } from "@berth/planner";
import { canonify, deviceTag, formatPolicy, quoted } from "@berth/policy";
import { promisedDefinition } from "../policy/promised-definition.ts";
import { type Appending, freeLabel, selfStarting, shortDigest } from "./generated-policy.ts";

export interface NewGuest extends CloudLogin {
  readonly name: string;
  readonly hostClass: string;
  /** Without a cloud image, the disk is empty and the login does not apply. */
  readonly image?: string | undefined;
  readonly cpus: number;
  readonly memoryMib: number;
  readonly diskMib: number;
  readonly network?: string | undefined;
  /** The XML of further devices. */
  readonly devices?: readonly string[];
  /** Further `meta` tags. */
  readonly tags?: readonly string[];
}

export function newGuestPolicy(guest: NewGuest, appending?: Appending): string {
  const { name, image, network, devices = [] } = guest;
  const label = freeLabel(
    canonify(name) === name ? `guest_${name}` : `guest_${canonify(name)}_${shortDigest(name)}`,
    appending,
  );
  const tags = [
    ...(image === undefined ? [] : cloudTags(guest)),
    ...devices.map((xml) => `${deviceTag}=${xml}`),
    ...(guest.tags ?? []),
  ];
  const hasOnlyKeys = devices.length === 0 && (guest.password ?? guest.userData) === undefined;
  const nic =
    network === undefined ? "" : `body environment_interface ${label}\n{\n  env_network => ${quoted(network)};\n}\n`;
  const text = `${selfStarting("new", label, appending)}
bundle agent ${label}
{
guest_environments:
  # cf-agent and older releases lack this class. They would start the guest without its ${hasOnlyKeys ? "key" : "tags"}.
  ${hasOnlyKeys ? "berth_cloud_init" : "berth_guest_tags"}::
    ${quoted(name)}
      environment_type      => "kvm",
      environment_host      => ${quoted(guest.hostClass)},
      environment_state     => "create",
      environment_resources => ${label},${nic && `\n      environment_interface => ${label},`}
      meta                  => { ${tags.map(quoted).join(", ")} };
}

body environment_resources ${label}
{
  env_cpus     => "${guest.cpus}";
  env_memory   => "${guest.memoryMib * 1024}"; # KiB
  env_disk     => "${guest.diskMib}"; # MiB${image === undefined ? "" : `\n  env_baseline => ${quoted(image)};`}
}

${nic}`;
  const formatted = formatPolicy(text, "new.cf");
  return formatted.kind === "formatted" ? formatted.text : text;
}

function cloudTags({ user, keys, password, userData, hotplug }: CloudLogin): readonly string[] {
  return [
    ...(keys.length > 0 || password !== undefined ? [`cloud_user=${user}`] : []),
    ...keys.map((key) => `cloud_key=${key}`),
    ...(password === undefined ? [] : [`cloud_password=${password}`]),
    ...(userData === undefined ? [] : [`cloud_user_data=${userData}`]),
    ...(hotplug ? ["cloud_hotplug=online"] : []),
  ];
}

export function writtenPaths(promise: GuestPromise, volumeDirectory: string): readonly string[] {
  const built = volumePath(promise, { ...defaultPlannerSettings, volumeDirectory });
  if (built !== undefined) return [built];
  return promisedDefinition(promise).disks.flatMap(({ exclusive, place }) => (exclusive ? [place] : []));
}
