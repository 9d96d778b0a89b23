/** A preloaded library delays the daemons' synchronous writes by the time given in a file in the host's `/run`. */
import { execFileSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { FleetHost } from "../support/fleet/fleet-host.ts";

const settingFile = "/run/state-disk-delay-ms";

const source = (setting: string, stateDirectory: string) => `
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Waits in short steps, so that the end of the fault ends the wait. */
static void stall(int fd) {
  int saved = errno;
  struct stat file, state;
  for (int waited = 0;; waited += 10) {
    char text[16] = "";
    int setting = open("${setting}", O_RDONLY | O_CLOEXEC);
    if (setting < 0) break;
    read(setting, text, sizeof text - 1);
    close(setting);
    if (waited >= atoi(text) || fstat(fd, &file) || stat("${stateDirectory}", &state) || file.st_dev != state.st_dev) break;
    usleep(10000);
  }
  errno = saved;
}

#define WRAP(type, name, is_synced, parameters, ...) \\
  type name parameters { if (is_synced) stall(fd); return ((type (*) parameters) dlsym(RTLD_NEXT, #name))(__VA_ARGS__); }
WRAP(int, fsync, 1, (int fd), fd)
WRAP(int, fdatasync, 1, (int fd), fd)
WRAP(ssize_t, pwrite64, fcntl(fd, F_GETFL) & O_DSYNC, (int fd, const void *data, size_t size, off64_t at), fd, data, size, at)
`;

export function buildSlowDisk(directory: string, setting = settingFile, stateDirectory = "/var/lib/berth"): string {
  const library = join(directory, "slow-disk.so");
  execFileSync("gcc", ["-shared", "-fPIC", "-w", "-o", library, "-x", "c", "-"], {
    input: source(setting, stateDirectory),
  });
  return library;
}

export function setDiskDelay(host: FleetHost, delayMs: number): void {
  const file = host.libvirtd.outsidePath(settingFile);
  if (delayMs === 0) rmSync(file, { force: true });
  else writeFileSync(file, String(delayMs));
}
