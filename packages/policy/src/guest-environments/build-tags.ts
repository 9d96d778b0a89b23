import {
  type CloudLogin,
  type EnvironmentResources,
  type GuestPromise,
  type GuestType,
  isManagedType,
  type StaticAddresses,
} from "@berth/model";
import type { PromiseIteration } from "../evaluate/run-promise.ts";
import type { AttributeReader } from "./environment-attributes.ts";
import { listAdvice, type MetaTag, metaTags, parseMetaTag } from "./meta-tags.ts";
import { isIntactKey, isPublicKey } from "./public-key.ts";
import { addressProblem } from "./static-addresses.ts";

export const defaultCloudUser = "berth";

export function isUserName(text: string): boolean {
  return /^[a-z_][a-z0-9_-]{0,31}$/.test(text);
}

export const passwordHashPattern = /^\$\w+\$[\w$./=]{20,}$/;

interface Guest {
  readonly type: string;
  readonly meta: readonly string[];
  readonly resources: EnvironmentResources;
}

export const deviceTag = "libvirt_device";
export const firmwareTag = "libvirt_firmware";
export const cacheTag = "berth_disk_cache";
export const diskFileTag = "berth_disk_file";
export const idTag = "berth_id";
export const idPattern = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}(?:\.[\w-]{1,32}){0,8}$/;

/** Whether a tag describes part of a built definition, and so has no place beside `env_spec`. */
export function isBuildTag(entry: string): boolean {
  return ["cloud_", deviceTag, firmwareTag, cacheTag, diskFileTag].some((prefix) => entry.trim().startsWith(prefix));
}

export function tagValues(meta: readonly string[], tag: string): readonly string[] {
  return meta.flatMap((entry) => {
    const [, name, value = ""] = /^\s*(\w+)\s*=(.*)$/s.exec(entry) ?? [];
    return name === tag ? value.trim() : [];
  });
}

/**
 * A site may have used these names before Berth gave them a meaning, so an invalid value is only a warning. It can
 * block the build only for the tags that release 0.3.0 already checked.
 */
const lenientTags: readonly (readonly [tag: MetaTag, pattern: RegExp, blocksBuild: boolean])[] = [
  ["cloud_password", passwordHashPattern, true],
  ["cloud_user_data", /^[A-Za-z0-9+/]+={0,2}$/, true],
  [deviceTag, /^<.*>$/s, true],
  [firmwareTag, /^efi$/, false],
  [cacheTag, /^none$/, false],
  [diskFileTag, /^[^/\p{Cc}]+\.qcow2$/u, true],
  ["cloud_default_user", /^keep$/, false],
];

/** Reads the tags from which a guest is built. An invalid login prevents that, as cloud-init acts only at first boot. */
export function readBuildTags(
  iteration: PromiseIteration,
  reader: AttributeReader,
  guest: Guest,
): Pick<GuestPromise, "login" | "devices" | "firmware" | "diskCache" | "diskFile" | "id" | "buildProblem"> {
  if (guest.meta.length === 0) return {};
  const { position } = iteration.attributes.get("meta")?.value ?? iteration.promise;
  const known = guest.meta.filter((entry) => parseMetaTag(entry).tag !== undefined);
  const problems = known.map((entry) => lenientProblem(guest, entry));
  const meta = known.filter((_, index) => problems[index] === undefined);
  const warn = (message: string) =>
    iteration.context.state.findings.add("GUEST_META_INVALID", position, `meta: ${message}`, { severity: "warning" });
  const [account, devices] = [loginOf(meta), tagValues(meta, deviceTag)];
  const ip = addressesOf(meta);
  const ipProblem = ip && addressTagProblem(ip, account, meta);
  const login = account && { ...account, ...(ip && !ipProblem && { ip }) };
  problems.push(ipProblem);
  for (const { why, blocksBuild } of problems.filter((each) => each !== undefined))
    warn(`${why}; the tag is ignored${blocksBuild ? ", and the guest is not built if it is missing" : ""}`);
  const error = login && loginProblem(guest, login);
  if (error !== undefined) {
    reader.fail("GUEST_META_INVALID", position, `meta: ${error}`);
    return {};
  }
  for (const [index, key] of login?.keys.entries() ?? [])
    if (!isIntactKey(key))
      warn(
        `the data of cloud_key number ${index + 1} is not a complete ${key.split(" ")[0]} key, so sshd ignores it; copy it again from its .pub file`,
      );
    else if (/\s.*\b(?:ssh|ecdsa|sk)-[\w@.-]+ AAAA/.test(key))
      warn(
        `cloud_key number ${index + 1} has a second key, which sshd takes for a comment; repeat the tag for each key`,
      );
  const [diskFile, ids] = [tagValues(meta, diskFileTag).at(-1), [...new Set(tagValues(meta, idTag))]];
  // Without its id, the promise would be taken for another guest.
  if (ids.length > 1 || ids.some((id) => !idPattern.test(id))) {
    const why = ids.length > 1 ? "is given twice" : "is not an id that Berth has written";
    reader.fail("GUEST_META_INVALID", position, `meta: ${idTag} ${why}; \`berth describe\` shows a guest's id`);
    return {};
  }
  const buildProblem = problems.find((each) => each?.blocksBuild)?.why;
  return {
    ...(login && { login }),
    ...(devices.length > 0 && { devices }),
    ...(tagValues(meta, firmwareTag).length > 0 && { firmware: "efi" }),
    ...(tagValues(meta, cacheTag).length > 0 && { diskCache: "none" }),
    ...(diskFile !== undefined && { diskFile }),
    ...(ids[0] !== undefined && !isManagedType(guest.type as GuestType) && { id: ids[0] }),
    ...(buildProblem && { buildProblem }),
  };
}

interface TagProblem {
  readonly why: string;
  readonly blocksBuild: boolean;
}

function addressesOf(meta: readonly string[]): StaticAddresses | undefined {
  const addresses = tagValues(meta, "cloud_address");
  if (addresses.length === 0) return undefined;
  return { addresses, gateways: tagValues(meta, "cloud_gateway"), dns: tagValues(meta, "cloud_dns") };
}

function addressTagProblem(
  ip: StaticAddresses,
  login: CloudLogin | undefined,
  meta: readonly string[],
): TagProblem | undefined {
  if (login === undefined)
    return { why: "cloud_address needs a cloud_key, cloud_password or cloud_user_data", blocksBuild: false };
  const problem = addressProblem(ip);
  if (problem === undefined) return undefined;
  const advice = meta.filter(isBuildTag).map(listAdvice).join("");
  return { why: `cloud_address cannot be used: ${problem}${advice}`, blocksBuild: false };
}

function lenientProblem({ type, resources }: Guest, entry: string): TagProblem | undefined {
  for (const [tag, pattern, blocksBuild] of lenientTags) {
    const [value] = tagValues([entry], tag);
    if (value === undefined) continue;
    if (
      type !== "kvm" ||
      resources.spec !== undefined ||
      (tag.startsWith("libvirt_") && Object.keys(resources).length === 0)
    ) {
      const why = `${tag} applies only to a guest of type kvm that is built from resources such as env_memory`;
      return { why, blocksBuild: false };
    }
    if (!pattern.test(value)) return { why: `${tag} must be ${metaTags.get(tag)?.[0]}`, blocksBuild };
  }
  return undefined;
}

function loginOf(meta: readonly string[]): CloudLogin | undefined {
  const [user, password, userData] = ["user", "password", "user_data"].map((tag) => tagValues(meta, `cloud_${tag}`)[0]);
  const keys = tagValues(meta, "cloud_key");
  if ((user ?? password ?? userData ?? keys[0]) === undefined) return undefined;
  return {
    user: user ?? defaultCloudUser,
    keys,
    ...(password !== undefined && { password }),
    ...(userData !== undefined && { userData }),
    ...(tagValues(meta, "cloud_hotplug").includes("online") && { hotplug: true }),
    ...(tagValues(meta, "cloud_default_user").includes("keep") && { keepsDefaultUser: true }),
  };
}

function loginProblem({ type, resources, meta }: Guest, { user, keys }: CloudLogin): string | undefined {
  if (type !== "kvm" || resources.spec !== undefined)
    return "cloud_user and cloud_key apply only to a guest of type kvm without env_spec, as do the other cloud_ tags";
  const users = tagValues(meta, "cloud_user");
  if (users.length > 0 && keys.length === 0 && tagValues(meta, "cloud_password").length === 0)
    return "cloud_user needs a cloud_key to log in with, or a cloud_password";
  if (!keys.every(isPublicKey)) return "cloud_key must be one SSH public key, as in a .pub file";
  if (users.length > 1 || !isUserName(user))
    return "cloud_user must be one name of lower-case letters, digits, _ and -";
  return undefined;
}
