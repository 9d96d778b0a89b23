/**
 * Every local user can read a definition from libvirt, so libvirt gets only a reference to a guest's password hash and
 * user data. Each reference names a file that only root can read, and is the same on every host.
 */
import { randomUUID, scrypt } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { writeFileAtomicallyAsync } from "@berth/runtime/state/atomic-file";
import { readOrUndefined } from "@berth/runtime/state/read-text";

export const secretsDirectory = "/var/lib/libvirt/cloud-init-secrets";

/** The text of the elements of `cloud-seed.ts` that has a password hash, or the operator's own user data. */
const secretText =
  /(?<=<seed:user-data\b[^<>]*[^/<>]>)[^<]*hashed_passwd[^<]*|(?<=<setup:cloud-init\b[^<>]*[^/<>]>)\s*[^<#\s][^<]*/g;
/** A comment to cloud-init, in case that a reference reaches a seed of release 0.5.0. */
const reference = /#berth-secret-1:([0-9a-f]{32})/g;

export function hasPlainSecret(xml: string): boolean {
  return xml.includes("urn:berth:se") && xml.search(secretText) >= 0;
}

export function hasSecretReference(text: string): boolean {
  return text.search(reference) >= 0;
}

/** Stores the secrets of any XML, and returns it with their references. */
export async function concealSecrets(xml: string, directory = secretsDirectory): Promise<string> {
  if (!hasPlainSecret(xml)) return xml;
  const references = new Map<string, string>();
  for (const text of new Set(xml.match(secretText))) references.set(text, await store(text, directory));
  return xml.replace(secretText, (text) => `#berth-secret-1:${references.get(text)}`);
}

/** A reference stays if this host or this user lacks its file. */
export function revealSecrets(xml: string, directory = secretsDirectory): string {
  return xml.replace(reference, (whole, name: string) => readOrUndefined(join(directory, name)) ?? whole);
}

async function store(escaped: string, directory: string): Promise<string> {
  // This is how libvirt prints the text, so the XML reads as it would without a reference.
  const text = escaped.replaceAll("&quot;", '"').replaceAll("&apos;", "'");
  // The name is public, so a slow hash makes it expensive to test guesses against it.
  const name = (await promisify<string, string, number, Buffer>(scrypt)(text, "berth-secret-1", 16)).toString("hex");
  const path = join(directory, name);
  if (!existsSync(path)) await writeFileAtomicallyAsync(path, text, { draft: `${path}.${randomUUID()}` });
  return name;
}
