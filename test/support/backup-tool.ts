/** A backup tool that is not Berth's. It uses virtnbdbackup, and so libvirt's backup jobs and checkpoints. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const backupTool = join(import.meta.dirname, "backup-guests");

/** A shell command that installs the tool as `backup-guests` on a machine that has no checkout. */
export const installBackupTool = `echo ${readFileSync(backupTool, "base64")} | base64 -d | install /dev/stdin /usr/local/sbin/backup-guests`;
