/** Runs on an NFS server that mounts its own export. A change in the export is one that another host has made. */
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { diskHost, statPaths } from "@berth/storage";

const [exported, mounted] = process.argv.slice(2) as [string, string];
const [directory, file] = [`${exported}/disks`, `${exported}/disks/db`];
const changes = {
  nothing() {},
  "a new directory": () => mkdirSync(directory),
  "a new file": () => writeFileSync(file, "1"),
  "a write": () => writeFileSync(file, "22"),
  "a replacement"() {
    renameSync(file, `${file}.old`);
    writeFileSync(file, "333");
  },
  "a deletion": () => rmSync(file),
};
for (const [name, change] of Object.entries(changes)) {
  change();
  const [status] = (await statPaths([`${mounted}/disks/db`], diskHost())).values();
  console.log(`${name}: ${status?.is === "present" ? status.bytes : status?.is}`);
}
rmSync(directory, { recursive: true });
