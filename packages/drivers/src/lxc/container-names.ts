/**
 * Attributes cgroups to containers, using only what libvirt writes outside the container: the cgroup's name, and the
 * PID and status files. A guest can change the environment, command line and hostname of its own processes.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";

export const defaultRunDirectory = "/run/libvirt/lxc";

/** `uuid` is empty if unknown. */
export interface NamedContainer {
  readonly name: string;
  readonly uuid: string;
}

/** A container that libvirt has started and not cleaned up yet. */
export interface ContainerRecord extends NamedContainer {
  /** The PID of the container's `libvirt_lxc` helper, which is also its domain ID. */
  readonly id: number;
}

/** Reads libvirt's PID files. Throws if they are temporarily unreadable. */
export function readContainerRecords(directory = defaultRunDirectory): readonly ContainerRecord[] {
  return pidFiles(directory).flatMap((file) => {
    const name = file.slice(0, -".pid".length);
    const id = Number.parseInt(readTextOrUndefined(join(directory, file)) ?? "", 10);
    const uuid = /<uuid>([^<]+)/.exec(readTextOrUndefined(join(directory, `${name}.xml`)) ?? "")?.[1] ?? "";
    return id > 0 ? [{ name, uuid, id }] : [];
  });
}

function pidFiles(directory: string): readonly string[] {
  try {
    return readdirSync(directory).filter((file) => file.endsWith(".pid"));
  } catch (error) {
    // Without the files, cgroups are still matched by name.
    if (["ENOENT", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
    throw error;
  }
}

export function isSameContainer(one: NamedContainer, other: NamedContainer): boolean {
  if (one.uuid === "" || other.uuid === "") return one.name === other.name;
  return one.uuid.toLowerCase() === other.uuid.toLowerCase();
}

/** Handles cgroup names with or without systemd-machined. Returns undefined for a cgroup that is no container's. */
export function machineOf(directory: string): string | undefined {
  const [, scope, plain] = /^(?:machine-(lxc.*)\.scope|(.+)\.libvirt-lxc)$/.exec(directory) ?? [];
  return scope?.replaceAll("\\x2d", "-") ?? plain;
}

/** As in libvirt, the name is reduced to a 64-character hostname, so `web_1` and `web1` differ only in their IDs. */
export function machineName(id: number, name: string): string {
  const reduced = `-${name.replace(/[^A-Za-z0-9.-]/g, "")}`.replace(/([.-])[.-]+/g, "$1");
  return `lxc-${id}${reduced}`.slice(0, 64).replace(/[.-]+$/, "");
}

export function fitsMachine(name: string, machine: string): boolean {
  const id = /^lxc-(\d+)/.exec(machine)?.[1];
  return id === undefined ? machine === name : machine === machineName(Number(id), name);
}
