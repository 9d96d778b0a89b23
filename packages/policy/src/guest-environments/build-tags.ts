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

/**
 * Reads the tags from which a guest is built. An invalid one is an error, because cloud-init acts only at first boot.
 */
export function readBuildTags(
  iteration: PromiseIteration,
  reader: AttributeReader,
  guest: Guest,
): Pick<GuestPromise, "login" | "devices"> {
  if (guest.meta.length === 0) return {};
  const [login, devices] = [loginOf(guest.meta), tagValues(guest.meta, deviceTag)];
  const problem = (login && loginProblem(guest, login)) ?? deviceProblem(guest, devices);
  if (problem === undefined) return { ...(login && { login }), ...(devices.length > 0 && { devices }) };
  const { position } = iteration.attributes.get("meta")?.value ?? iteration.promise;
  reader.fail("GUEST_META_INVALID", position, `meta: ${problem}`);
  return {};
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

function loginProblem(
  { type, resources, meta }: Guest,
  { user, keys, password, userData }: CloudLogin,
): string | undefined {
  if (type !== "kvm" || resources.spec !== undefined)
    return "cloud_user and cloud_key apply only to a guest of type kvm without env_spec, as do the other cloud_ tags";
  const users = tagValues(meta, "cloud_user");
  if (users.length > 0 && keys.length === 0 && password === undefined)
    return "cloud_user needs a cloud_key to log in with, or a cloud_password";
  if (!keys.every(isPublicKey)) return "cloud_key must be one SSH public key, as in a .pub file";
  if (users.length > 1 || !isUserName(user))
    return "cloud_user must be one name of lower-case letters, digits, _ and -";
  if (password !== undefined && !/^\$\w+\$[\w$./=]{20,}$/.test(password))
    return "cloud_password must be a hash, as `openssl passwd -6` prints it";
  if (userData !== undefined && !/^[A-Za-z0-9+/]+={0,2}$/.test(userData))
    return "cloud_user_data must be in base64, on one line";
  return undefined;
}

function deviceProblem({ type, resources }: Guest, devices: readonly string[]): string | undefined {
  if (devices.length === 0) return undefined;
  if (type !== "kvm" || resources.spec !== undefined || Object.keys(resources).length === 0)
    return `${deviceTag} applies only to a guest of type kvm that is built from resources such as env_memory`;
  return devices.every((xml) => /^<.*>$/s.test(xml)) ? undefined : `${deviceTag} must be libvirt's XML of one device`;
}
