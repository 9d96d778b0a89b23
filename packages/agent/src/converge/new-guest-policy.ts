import type { CloudLogin, GuestPromise } from "@berth/model";
import { defaultPlannerSettings, volumePath } from "@berth/planner";
import { canonify, formatPolicy } from "@berth/policy";
import { promisedDefinition } from "../policy/promised-definition.ts";
import { type Appending, quoted, selfStarting, shortDigest } from "./generated-policy.ts";

export interface NewGuest extends CloudLogin {
  readonly name: string;
  readonly hostClass: string;
  readonly image: string;
  readonly cpus: number;
  readonly memoryMib: number;
  readonly diskMib: number;
  readonly network: string;
}

export function newGuestPolicy(guest: NewGuest, appending?: Appending): string {
  const { name } = guest;
  const label = canonify(name) === name ? `guest_${name}` : `guest_${canonify(name)}_${shortDigest(name)}`;
  const tags = [`cloud_user=${guest.user}`, ...guest.keys.map((key) => `cloud_key=${key}`)];
  const text = `${selfStarting("new", label, appending)}
bundle agent ${label}
{
guest_environments:
  # cf-agent and older releases lack this class. They would start the guest without its key.
  berth_cloud_init::
    ${quoted(name)}
      environment_type      => "kvm",
      environment_host      => ${quoted(guest.hostClass)},
      environment_state     => "create",
      environment_resources => ${label},
      environment_interface => ${label},
      meta                  => { ${tags.map(quoted).join(", ")} };
}

body environment_resources ${label}
{
  env_cpus     => "${guest.cpus}";
  env_memory   => "${guest.memoryMib * 1024}"; # KiB
  env_disk     => "${guest.diskMib}"; # MiB
  env_baseline => ${quoted(guest.image)};
}

body environment_interface ${label}
{
  env_network => ${quoted(guest.network)};
}
`;
  const formatted = formatPolicy(text, "new.cf");
  return formatted.kind === "formatted" ? formatted.text : text;
}

export function writtenPaths(promise: GuestPromise, volumeDirectory: string): readonly string[] {
  const built = volumePath(promise, { ...defaultPlannerSettings, volumeDirectory });
  if (built !== undefined) return [built];
  return promisedDefinition(promise).disks.flatMap(({ exclusive, place }) => (exclusive ? [place] : []));
}
