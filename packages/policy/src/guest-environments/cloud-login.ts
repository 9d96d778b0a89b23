import type { CloudLogin, EnvironmentResources } from "@berth/model";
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

/** An invalid tag is an error, because cloud-init creates the login only at first boot. */
export function readLogin(
  iteration: PromiseIteration,
  reader: AttributeReader,
  guest: Guest,
): { readonly login?: CloudLogin } {
  const values = (tag: RegExp) => guest.meta.flatMap((entry) => tag.exec(entry)?.[1]?.trim() ?? []);
  const [users, keys] = [values(/^\s*cloud_user\s*=(.*)$/s), values(/^\s*cloud_key\s*=(.*)$/s)];
  if (users.length === 0 && keys.length === 0) return {};
  const problem = problemOf(guest, users, keys);
  if (problem === undefined) return { login: { user: users[0] ?? defaultCloudUser, keys } };
  const { position } = iteration.attributes.get("meta")?.value ?? iteration.promise;
  reader.fail("GUEST_META_INVALID", position, `meta: ${problem}`);
  return {};
}

function problemOf({ type, resources }: Guest, users: readonly string[], keys: readonly string[]): string | undefined {
  if (type !== "kvm" || resources.spec !== undefined)
    return "cloud_user and cloud_key apply only to a guest of type kvm without env_spec";
  if (keys.length === 0) return "cloud_user needs a cloud_key to log in with";
  if (!keys.every(isPublicKey)) return "cloud_key must be one SSH public key, as in a .pub file";
  if (users.length > 1 || !users.every(isUserName))
    return "cloud_user must be one name of lower-case letters, digits, _ and -";
  return undefined;
}
