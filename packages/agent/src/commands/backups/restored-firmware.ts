/** Checks, before a restore changes anything, that the backup's firmware state fits and would replace no other guest's. */
import { dirname } from "node:path";
import { gunzipSync } from "node:zlib";
import { type FirmwareLocation, firmwareLocations, firmwareTraits, writeXml, type XmlElement } from "@berth/domain-xml";
import { firmwareMisfit } from "@berth/records/backups/restore-rules";
import { firmwareNames } from "@berth/records/start/firmware";
import { uuidIn } from "@berth/records/written-disks";
import { diskHost, imageFiles } from "@berth/storage";
import { inspectFirmware } from "../../storage/records/firmware-state.ts";
import { fleetImageUsers } from "../shared/image-users.ts";
import { type DiskGuest, reachableHosts, refusal, type TaskOf } from "../shared/task-context.ts";
import type { FirmwareStates, SavedGuest } from "./saved-guest.ts";

type Subject = Pick<DiskGuest, "deps" | "guest">;
type Mode = TaskOf<"restore">["mode"];

/** Returns the guest that has each of the definition's firmware locations, if another one does. */
export async function firmwareUsers({ deps, guest }: Subject, definition: XmlElement, mode: Mode) {
  const [locations, uuid] = [firmwareLocations(definition), uuidIn(writeXml(definition))];
  const paths = locations.map(({ path }) => path);
  const users = new Map(await fleetImageUsers(deps, guest, paths, reachableHosts(deps)));
  const records = paths.length === 0 ? [] : deps.records.guests.flatMap((name) => deps.records.get(name) ?? []);
  // A guest that writes to a path has taken it over from any deleted guest, and from its own former names.
  const isPresent = (name: string) => deps.backups.guest(name) !== undefined || deps.records.get(name) === undefined;
  if (mode === "replace") for (const [path, user] of users) if (!isPresent(user)) users.delete(path);
  for (const { guest: name, uuid: other, firmware, extension } of mode === "replace" ? [] : records) {
    const displaced = (extension?.displaced ?? []).flatMap((each) => (each.uuid === uuid ? [] : each.firmware));
    for (const path of [...(other === uuid ? [] : firmware.map((each) => each.path)), ...displaced])
      if (!users.has(path)) users.set(path, name === guest ? `another guest named ${name}` : name);
  }
  return new Map(
    locations.flatMap((location) => (users.has(location.path) ? [[location, users.get(location.path)]] : [])),
  );
}

/** @throws AgentError if writing the guest's firmware state would fail, or replace that of another guest */
export async function requireOwnFirmware(subject: Subject, definition: XmlElement, mode: Mode): Promise<void> {
  const { deps, guest } = subject;
  const taken = ({ kind, path }: FirmwareLocation, user: string | undefined) =>
    refusal(`${path} has the ${firmwareNames[kind]} of ${user} too; give one of the guests another path`);
  for (const [location, user] of await firmwareUsers(subject, definition, mode)) throw taken(location, user);
  const locations = firmwareLocations(definition);
  const found = await inspectFirmware(locations, diskHost(), deps.home.self);
  for (const [index, location] of locations.entries()) {
    const { shared, readOnlyDirectory } = found[index] ?? {};
    const closed =
      shared && (await imageFiles.isReadOnly(dirname(location.path))) ? dirname(location.path) : readOnlyDirectory;
    if (closed !== undefined)
      throw refusal(`the agent may not write the ${firmwareNames[location.kind]} of ${guest} to ${closed}`);
  }
}

/** Another fleet's guest has the same UUID, so on storage that both fleets mount its default path is the original's. */
export async function requireNoOriginal({ deps }: Subject, definition: XmlElement): Promise<void> {
  const found = await inspectFirmware(firmwareLocations(definition), diskHost(), deps.home.self);
  const taken = found.find(({ shared, status }) => shared && status.is !== "missing");
  if (taken !== undefined)
    throw refusal(`${taken.path} is on shared storage, and may be the original's; restore the guest with --as NAME`);
}

/** @throws AgentError unless the guest's present firmware can use the state in its backup */
export async function requireFittingFirmware(
  guest: string,
  saved: { readonly definition: XmlElement; readonly firmware: SavedGuest["firmware"] | FirmwareStates },
  present: XmlElement,
  origin: "backup" | "former state" = "backup",
): Promise<void> {
  const [then, now] = [firmwareTraits(saved.definition), firmwareTraits(present)];
  const sizeAt = (path: string | undefined) =>
    path === undefined || now.nvram === undefined
      ? undefined
      : imageFiles.sizes({ path, format: now.nvram.format }).then(
          ({ bytes }) => bytes,
          () => undefined,
        );
  const [store] = saved.firmware.flatMap((state) => (state?.kind === "nvram" ? Object.values(state.files) : []));
  const contents = store === undefined ? undefined : gunzipSync(Buffer.from(store, "base64"));
  const misfit = firmwareMisfit({
    saved: then,
    present: now,
    hasTpmState: saved.firmware.some((state) => state?.kind === "tpm"),
    // The header of a qcow2 image states its size at this offset.
    savedBytes: contents && (then.nvram?.format === "qcow2" ? Number(contents.readBigUInt64BE(24)) : contents.length),
    templateBytes: await sizeAt(now.nvram?.template),
    presentBytes: await sizeAt(firmwareLocations(present).find(({ kind }) => kind === "nvram")?.path),
  });
  if (misfit !== undefined)
    throw refusal(
      `the ${origin} does not fit the hardware of ${guest}: ${misfit}; promise that hardware again${origin === "backup" ? ", or restore a copy with --as NAME" : ""}`,
    );
}
