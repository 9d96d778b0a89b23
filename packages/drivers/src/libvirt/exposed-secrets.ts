/** Hides the cloud-init secrets that an earlier release or virsh has left where every user can read them. */
import { constants, open, readdir } from "node:fs/promises";
import { basename, join } from "node:path";
import { childNamed, elementsOf, keptSeedDirectory, seedDirectory, writeXml } from "@berth/domain-xml";
import { type Connection, connect, type Domain } from "node-libvirt";
import { inSnapshotTurn, withoutPrefix } from "./connect.ts";
import { rootOf } from "./migration/running-disks.ts";
import { concealSecrets, hasPlainSecret } from "./seed-secrets.ts";

/** Restarts no guest. Returns the reason for each domain that keeps its secrets. */
export async function hideExposedSecrets(uri: string): Promise<ReadonlyMap<string, unknown>> {
  const failures = new Map<string, unknown>();
  for (const directory of [seedDirectory, keptSeedDirectory])
    for (const name of await readdir(directory).catch(() => []))
      if (name.endsWith(".iso"))
        await makePrivate(join(directory, name)).catch((error: unknown) => failures.set(basename(name, ".iso"), error));
  await using libvirt = await connect(uri);
  for (const domain of await libvirt.domains.list())
    await hideIn(libvirt, domain).catch((error: unknown) => failures.set(domain.name, error));
  return failures;
}

/** The agent's unit may change the owner of any file, but the mode only of its own. */
async function makePrivate(path: string): Promise<void> {
  await using file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
  const { mode, uid } = await file.stat();
  if ((mode & 0o077) === 0) return;
  await file.chown(process.geteuid?.() ?? 0, -1);
  await file.chmod(0o600);
  await file.chown(uid, -1);
}

async function hideIn(libvirt: Connection, domain: Domain): Promise<void> {
  const { domains, snapshots, checkpoints } = libvirt;
  const stored = await domains.xml(domain, { inactive: true });
  if (!stored.includes("urn:berth:seed")) return;
  if (await domains.isPersistent(domain)) await hideInMetadata(libvirt, domain, stored, { config: true });
  if (await domains.isActive(domain)) await hideInMetadata(libvirt, domain, await domains.xml(domain), { live: true });
  for (const checkpoint of await checkpoints.list(domain, { topological: true })) {
    const xml = await checkpoints.xml(checkpoint, { secure: true });
    if (hasPlainSecret(xml)) await checkpoints.create(domain, await concealSecrets(xml), { redefine: true });
  }
  await inSnapshotTurn(domain, async () => {
    for (const snapshot of await snapshots.list(domain)) {
      const xml = await snapshots.xml(snapshot, { secure: true });
      if (!hasPlainSecret(xml)) continue;
      const current = (await snapshots.isCurrent(snapshot)) === 1;
      await snapshots.create(domain, await concealSecrets(xml), { redefine: true, current });
    }
  });
}

async function hideInMetadata(
  { domains }: Connection,
  domain: Domain,
  xml: string,
  view: { readonly config: true } | { readonly live: true },
): Promise<void> {
  const metadata = hasPlainSecret(xml) ? childNamed(rootOf(xml), "metadata") : undefined;
  for (const element of metadata === undefined ? [] : elementsOf(metadata)) {
    const [text, [prefix = ""]] = [writeXml(element), element.name.split(":")];
    const namespace = element.attributes.get(`xmlns:${prefix}`);
    if (namespace !== undefined && hasPlainSecret(text))
      await domains.setMetadata(
        domain,
        "element",
        withoutPrefix(await concealSecrets(text), prefix),
        prefix,
        namespace,
        view,
      );
  }
}
