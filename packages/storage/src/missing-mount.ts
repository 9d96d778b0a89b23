import { readdirSync } from "node:fs";
import { resolve } from "node:path";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { type DiskHost, locatePath } from "./classify.ts";
import { attempt } from "./kernel-files.ts";
import { unescapeOctal } from "./mounts.ts";

/** Returns the mount point above `path` that this host's configuration names, and that has nothing mounted. */
export function missingMountAbove(path: string, host: DiskHost, etc = "/etc"): string | undefined {
  const units = (attempt(() => readdirSync(`${etc}/systemd/system`)) ?? []).filter((name) => name.endsWith(".mount"));
  const configured = [
    ...(readOrUndefined(`${etc}/fstab`) ?? "").matchAll(/^\s*[^#\s]\S*[ \t]+(\/\S+)/gm),
    ...units.flatMap((name) => [
      ...(readOrUndefined(`${etc}/systemd/system/${name}`) ?? "").matchAll(/^Where=(\/.+)/gm),
    ]),
  ];
  const real = (each: string) => locatePath(each, host)?.local ?? resolve(each);
  const isBelow = (inner: string, point: string) => `${inner}/`.startsWith(`${point}/`);
  const target = real(path);
  // A file system that is mounted at or below the point has the path, whatever is missing above it.
  const isCovered = (point: string) =>
    host.mounts.some((mount) => isBelow(mount.point, point) && isBelow(target, mount.point));
  return configured
    .map(([, point = ""]) => real(unescapeOctal(point.trim())))
    .find((point) => isBelow(target, point) && !isCovered(point));
}
