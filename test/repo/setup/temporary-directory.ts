/**
 * Importing this module moves the tests' temporary directory to a disk if it is on tmpfs, as on Debian 13. `berth
 * doctor` rejects a state directory on tmpfs, and disk images would exhaust the memory.
 */
import { statfsSync } from "node:fs";
import { tmpdir } from "node:os";

const tmpfsMagic = 0x01021994;

if (statfsSync(tmpdir()).type === tmpfsMagic) process.env.TMPDIR = "/var/tmp";
