/** Berth applies none of these differences, so they stay pending. The instance type is not compared here. */
import {
  type InstanceRequest,
  launchParameters,
  launchTag,
  parameterDigest,
  tagOf,
  tagsOf,
} from "./instance-request.ts";
import type { PendingChange } from "./plan-types.ts";

const immutable =
  /^(?:ImageId|SubnetId|PrivateIpAddress|KeyName|HibernationOptions|LaunchTemplate|InstanceMarketOptions)$/;
const recreate = "delete the guest and create it again";
const changeManually = `Berth does not change it on an existing instance: change it in the cloud, or ${recreate}`;

/** Parameters that the cloud lists in a different structure than they are requested in. */
const reshaped = /^(?:BlockDeviceMappings|NetworkInterfaces|TagSpecifications)$/;

/** Compares the parameters that the cloud lists directly, and the others by the digests recorded at launch. */
export function instanceDifferences(wanted: InstanceRequest, now: InstanceRequest): PendingChange[] {
  const launched = tagOf(now, launchTag)?.split(" ");
  const pending = (what: string, why: string): PendingChange[] => [{ what, why, tag: "restart" }];
  const parameters = Object.entries({ ImageId: wanted.ImageId, ...launchParameters(wanted) }).flatMap(([key, want]) => {
    if (want === undefined) return [];
    const isSubnetName = key === "SubnetId" && !/^subnet-[0-9a-f]+$/.test(`${want}`);
    const have = reshaped.test(key) || isSubnetName ? undefined : now[key];
    const isMet = meets(have, want);
    if (isMet === false) {
      const why = immutable.test(key) ? `it is fixed for the lifetime of an instance: ${recreate}` : changeManually;
      return pending(`${key}: ${formatValue(want)} wanted, ${formatValue(have)} now`, why);
    }
    if (isMet || key === "ImageId" || launched === undefined || launched.includes(parameterDigest(key, want)))
      return [];
    const why = `it applies at the launch: ${recreate}, or change it in the cloud and remove the tag ${launchTag}`;
    return pending(`${key}: changed in policy since the launch`, why);
  });
  const tags = tagsOf(wanted).flatMap(({ Key = "", Value = "" }) => {
    const have = tagOf(now, Key);
    // Policy always implies a Name tag, which a manually tagged instance may lack.
    if (Key.startsWith("berth:") || have === Value || (have === undefined && Key === "Name")) return [];
    return pending(`tag ${Key}: ${Value} wanted, ${have ?? "none"} now`, changeManually);
  });
  return [...parameters, ...tags];
}

/** Returns `undefined` if `have` does not report all that `want` states. List order is ignored. */
function meets(have: unknown, want: unknown): boolean | undefined {
  if (have === undefined || have === null) return undefined;
  if (Array.isArray(want)) {
    if (want.length === 0) return undefined;
    if (!Array.isArray(have) || have.length !== want.length) return false;
    return want.every((item) => have.some((other) => meets(other, item) !== false));
  }
  if (typeof want !== "object" || want === null) return `${have}` === `${want}`;
  const parts = Object.entries(want).map(([key, part]) => meets((have as InstanceRequest)[key], part));
  if (parts.includes(false)) return false;
  return parts.includes(undefined) ? undefined : true;
}

function formatValue(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}
