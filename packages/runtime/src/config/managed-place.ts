/** Where this host manages guests: in which clouds, in which vSphere. All hosts of a fleet have to mean the same, or a promise would be two guests. */
import { guestUuid } from "@berth/domain-xml";
import { type CloudType, cloudTypes, type GuestType, managedTypes } from "@berth/model";
import { type BerthConfig, uriOf } from "./berth-config.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** Such as `ec2:eu-central-1`, as far as that can be said without the SDK. */
export function cloudPlace(type: CloudType, config: BerthConfig, env: Environment = process.env): string {
  const region = config.clouds[type]?.region ?? env.AWS_REGION ?? env.AWS_DEFAULT_REGION;
  return region === undefined ? (uriOf(type, config) ?? type) : `${type}:${region}`;
}

/** Where guests are that run on no host, by type. */
export function managedPlaces(config: BerthConfig): ReadonlyMap<GuestType, string> {
  return new Map(
    managedTypes.map((type) => [type, type === "esx" ? (vspherePlace(config) ?? type) : cloudPlace(type, config)]),
  );
}

/** Server and datacenter. How a host logs in there is its own affair. */
function vspherePlace({ uris }: BerthConfig): string | undefined {
  return /^\w+:\/\/[^/?]+(?:\/[^/?]+)?/.exec(uris.esx ?? "")?.[0];
}

/** Differs between hosts that would look for the guest in different places, which other hosts so can see. */
export function managedGuestUuid(guest: string, config: BerthConfig, env: Environment = process.env): string {
  const places = cloudTypes.map((type) => [cloudPlace(type, config, env), config.uris[type] ?? env.AWS_ENDPOINT_URL]);
  const vsphere = vspherePlace(config);
  const all = vsphere === undefined ? places : [...places, vsphere];
  return guestUuid(guest, `${config.identitySeed}\n${JSON.stringify(all)}`);
}
