import { existsSync } from "node:fs";
import { chmod, chown, mkdir, mkdtemp, rename, rm, stat, truncate, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { cloudSeedOf, seedDirectory, type XmlElement } from "@berth/domain-xml";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { runTool, type StorageUser, ToolError } from "@berth/storage";
import type { Shortfall } from "../host-fit.ts";
import { readQemuUser } from "./pool-access.ts";
import { hasSecretReference, secretsDirectory } from "./seed-secrets.ts";

/** Must never change: live migration needs the same size on both hosts, whichever tool built each image. */
const seedBytes = 1024 ** 2;

export function seedToolShortfall(): Shortfall | undefined {
  const directories = (process.env.PATH ?? "/usr/bin:/bin").split(":");
  if (["xorriso", "genisoimage"].some((tool) => directories.some((path) => existsSync(join(path, tool)))))
    return undefined;
  return { why: "xorriso, which builds the cloud-init seed, is not installed", remedy: "install the package xorriso" };
}

/** Builds the cloud-init seed of a guest whose definition has one. @throws AgentError OPERATION_FAILED */
export async function writeSeed(uri: string, domain: XmlElement, directory = seedDirectory): Promise<void> {
  const seed = cloudSeedOf(domain);
  if (seed === undefined) return;
  try {
    if ([seed.ownUserData ?? "", ...Object.values(seed.files)].some(hasSecretReference))
      throw new AgentError(
        "NOT_FOUND",
        `its password or user data is missing in ${secretsDirectory}; state it in the guest's promise`,
      );
    await mkdir(directory, { recursive: true });
    // The agent's umask would deny QEMU's user access to the directories.
    for (const each of [dirname(directory), directory]) await chmod(each, (await stat(each)).mode | 0o111);
    const own = seed.ownUserData !== undefined && { "user-data": Buffer.from(seed.ownUserData, "base64") };
    await writeSeedImage(join(directory, basename(seed.path)), { ...seed.files, ...own }, await readQemuUser(uri));
  } catch (error) {
    const message = `its cloud-init seed cannot be built: ${reasonOf(error)}`;
    throw new AgentError("OPERATION_FAILED", message, { cause: error });
  }
}

/** Builds the image and replaces the file atomically, so a QEMU that has the old file open is unaffected. */
export async function writeSeedImage(
  path: string,
  files: Readonly<Record<string, string | Buffer>>,
  owner?: StorageUser,
): Promise<void> {
  const work = await mkdtemp(join(dirname(path), ".new-"));
  try {
    for (const [name, text] of Object.entries(files)) await writeFile(join(work, name), text);
    const image = join(work, "image");
    const sources = Object.keys(files).map((name) => join(work, name));
    await makeIso(["-quiet", "-output", image, "-volid", "cidata", "-joliet", "-rock", ...sources]);
    if ((await stat(image)).size > seedBytes)
      throw new AgentError("OPERATION_FAILED", "it exceeds 1 MiB; remove some cloud_key tags");
    await truncate(image, seedBytes);
    await chmod(image, 0o600);
    // libvirt does this itself only with `dynamic_ownership`.
    if (owner !== undefined) await chown(image, owner.uid, owner.gid);
    await rename(image, path);
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

async function makeIso(args: readonly string[]): Promise<void> {
  const isMissing = (error: unknown) => error instanceof ToolError && error.exit === "missing";
  const options = { package: "xorriso", timeoutMs: 30_000 };
  try {
    await runTool(["xorriso", "-as", "mkisofs", ...args], options);
  } catch (error) {
    if (!isMissing(error)) throw error;
    await runTool(["genisoimage", ...args], options).catch((other: unknown) => {
      throw isMissing(other) ? error : other;
    });
  }
}
