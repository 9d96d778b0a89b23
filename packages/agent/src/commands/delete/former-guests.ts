/** The guests that policy no longer promises, and whose disks or backups remain. */

import { type GuestId, versionHost } from "@berth/claims";
import { type Backup, GuestBackups } from "@berth/records/backups/catalog";
import { pendingMoves } from "@berth/records/disk-versions";
import type { FormerGuestItem } from "../../status/items/backup-items.ts";
import { promisedGuests } from "../backups/guest-identity.ts";
import { guestHosts, inspect, refusal, type TaskDependencies } from "../shared/task-context.ts";
import { remainingDisks } from "./kept-disks.ts";

/**
 * Returns dependencies in which the name `NAME/ID` has the displaced guest's record, so that the checks of an
 * ordinary deletion apply to it. @throws AgentError if policy promises that guest again
 */
export function withFormerGuest(deps: TaskDependencies, guest: GuestId): TaskDependencies {
  if (!guest.includes("/")) return deps;
  const former = deps.backups.formerGuest(guest);
  if (former === undefined) throw refusal(`the policy promises ${guest} again, or this host does not know it`);
  if (former.record === undefined) throw refusal(`the record of ${guest} is not here; run this on ${former.host}`);
  const record = { ...former.record, applied: false };
  const view = <Source extends object>(source: Source, method: keyof Source & string): Source =>
    new Proxy(source, {
      get(target, key) {
        const value = Reflect.get(target, key);
        if (typeof value !== "function") return value;
        return (...args: unknown[]) => (key === method && args[0] === guest ? record : value.apply(target, args));
      },
    });
  return { ...deps, records: view(deps.records, "get"), startCheck: view(deps.startCheck, "recordOf") };
}

/** By name, and then oldest first. */
export async function listFormerGuests(deps: TaskDependencies): Promise<readonly FormerGuestItem[]> {
  const { backups, startCheck } = deps;
  const saved = await savedGuests(deps).catch(() => undefined);
  const present = new Set([...promisedGuests(deps).keys()].map((each) => backups.guest(each)?.identity?.id));
  const known = new Map(startCheck.formerGuests().map((each) => [each.id, each]));
  const items: FormerGuestItem[] = [];
  for (const id of new Set([...[...known.keys()].reverse(), ...(saved?.keys() ?? [])])) {
    const [guest, last] = [known.get(id), saved?.get(id)];
    const lastName = guest?.name ?? last?.guest ?? "";
    if (present.has(id)) continue;
    const disks = guest?.record ? await remainingDisks(deps, guest.record) : (guest?.disks ?? []);
    if (disks.length === 0 && last === undefined) continue;
    const replaced =
      guest?.record && disks.length > 0 ? [...new Set(pendingMoves(guest.record).map(({ latest }) => latest))] : [];
    const found = replaced.length === 0 ? [] : await inspect(deps, replaced);
    items.push({
      name: lastName,
      id,
      host: guestHosts(deps).find((host) => versionHost(host) === guest?.host) ?? last?.host ?? null,
      kept_disks: [...replaced.filter((_, index) => found[index]?.status.is !== "missing"), ...disks],
      backups: saved === undefined ? null : (last?.count ?? 0),
      last_backup_at: last ? new Date(last.createdMs).toISOString() : null,
    });
  }
  return items.sort((a, b) => a.name.localeCompare(b.name));
}

async function savedGuests({ backups }: TaskDependencies) {
  const saved = new Map<string, Pick<Backup, "guest" | "host" | "createdMs"> & { readonly count: number }>();
  for await (const catalog of backups.plan === undefined ? [] : backups.catalogs())
    for (const own of new GuestBackups(catalog.backups).byOwner()) {
      const { owner, guest, host, createdMs } = own[0] as Backup;
      if (owner) saved.set(owner, { guest, host, createdMs, count: own.length });
    }
  return saved;
}
