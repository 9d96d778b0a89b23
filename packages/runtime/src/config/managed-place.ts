/** All hosts must agree on the cloud regions and the vSphere datacenter, or one promise would create two guests. */
import { guestUuid } from "@berth/domain-xml";
import { type CloudType, cloudTypes, type GuestType, managedTypes } from "@berth/model";
import { type BerthConfig, uriOf } from "./berth-config.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** Returns a cloud's location, such as `ec2:eu-central-1`, as far as it is known without loading the SDK. */
function cloudPlace(type: CloudType, config: BerthConfig, env: Environment = process.env): string {
  const region = config.clouds[type]?.region ?? env.AWS_REGION ?? env.AWS_DEFAULT_REGION;
  return region === undefined ? (uriOf(type, config) ?? type) : `${type}:${region}`;
}

export function managedPlaces(config: BerthConfig): ReadonlyMap<GuestType, string> {
  return new Map(
    managedTypes.map((type) => [type, type === "esx" ? (vspherePlace(config) ?? type) : cloudPlace(type, config)]),
  );
}

/** Returns the vSphere server and datacenter, without the login parameters, which may differ between hosts. */
function vspherePlace({ uris }: BerthConfig): string | undefined {
  return /^\w+:\/\/[^/?]+(?:\/[^/?]+)?/.exec(uris.esx ?? "")?.[0];
}

/** Depends on the configured endpoints, so that peers notice a host whose endpoints differ. */
export function managedGuestUuid(guest: string, config: BerthConfig, env: Environment = process.env): string {
  const places = cloudTypes.map((type) => [cloudPlace(type, config, env), config.uris[type] ?? env.AWS_ENDPOINT_URL]);
  const vsphere = vspherePlace(config);
  const all = vsphere === undefined ? places : [...places, vsphere];
  return guestUuid(guest, `${config.identitySeed}\n${JSON.stringify(all)}`);
}
