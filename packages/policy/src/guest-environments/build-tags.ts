import type { CloudLogin, EnvironmentResources, GuestPromise } from "@berth/model";
import type { PromiseIteration } from "../evaluate/run-promise.ts";
import type { AttributeReader } from "./environment-attributes.ts";

export const defaultCloudUser = "berth";

export function isUserName(text: string): boolean {
  return /^[a-z_][a-z0-9_-]{0,31}$/.test(text);
}

export function isPublicKey(text: string): boolean {
  return /^(?:ssh|ecdsa|sk)-[\w@.-]+ AAAA[A-Za-z0-9+/]{32,}={0,2}(?: \P{Cc}*)?$/u.test(text);
}

interface Guest {
  readonly type: string;
  readonly meta: readonly string[];
  readonly resources: EnvironmentResources;
}

export const deviceTag = "libvirt_device";

export function tagValues(meta: readonly string[], tag: string): readonly string[] {
  return meta.flatMap((entry) => {
    const [, name, value = ""] = /^\s*(\w+)\s*=(.*)$/s.exec(entry) ?? [];
    return name === tag ? value.trim() : [];
  });
}

/** A site may have used these names before release 0.3.0 gave them a meaning, so an invalid value is only a warning. */
const lenientTags: readonly (readonly [tag: string, pattern: RegExp, expected: string])[] = [
  ["cloud_password", /^\$\w+\$[\w$./=]{20,}$/, "a hash, as `openssl passwd -6` prints it"],
  ["cloud_user_data", /^[A-Za-z0-9+/]+={0,2}$/, "in base64, on one line"],
  [deviceTag, /^<.*>$/s, "libvirt's XML of one device"],
];

/** Reads the tags from which a guest is built. An invalid one prevents that, as cloud-init acts only at first boot. */
export function readBuildTags(
  iteration: PromiseIteration,
  reader: AttributeReader,
  guest: Guest,
): Pick<GuestPromise, "login" | "devices" | "buildProblem"> {
  if (guest.meta.length === 0) return {};
  const { position } = iteration.attributes.get("meta")?.value ?? iteration.promise;
  const problems = guest.meta.map((entry) => lenientProblem(guest, entry));
  const meta = guest.meta.filter((_, index) => problems[index] === undefined);
  for (const { why, blocksBuild } of problems.filter((each) => each !== undefined)) {
    const message = `meta: ${why}; the tag is ignored${blocksBuild ? ", and the guest is not built if it is missing" : ""}`;
    iteration.context.state.findings.add("GUEST_META_INVALID", position, message, { severity: "warning" });
  }
  const [login, devices] = [loginOf(meta), tagValues(meta, deviceTag)];
  const error = login && loginProblem(guest, login);
  if (error !== undefined) {
    reader.fail("GUEST_META_INVALID", position, `meta: ${error}`);
    return {};
  }
  const buildProblem = problems.find((each) => each?.blocksBuild)?.why;
  return { ...(login && { login }), ...(devices.length > 0 && { devices }), ...(buildProblem && { buildProblem }) };
}

function lenientProblem({ type, resources }: Guest, entry: string): { why: string; blocksBuild: boolean } | undefined {
  for (const [tag, pattern, expected] of lenientTags) {
    const [value] = tagValues([entry], tag);
    if (value === undefined) continue;
    if (type !== "kvm" || resources.spec !== undefined || (tag === deviceTag && Object.keys(resources).length === 0)) {
      const why = `${tag} applies only to a guest of type kvm that is built from resources such as env_memory`;
      return { why, blocksBuild: false };
    }
    if (!pattern.test(value)) return { why: `${tag} must be ${expected}`, blocksBuild: true };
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
