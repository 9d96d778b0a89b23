/**
 * Importing this moves the temporary directory of the tests to a disk. Debian 13 keeps `/tmp` in memory, where the doctor rightly
 * refuses a host's state, and where disk images would use up the memory.
 */
import { statfsSync } from "node:fs";
import { tmpdir } from "node:os";

const tmpfsMagic = 0x01021994;

if (statfsSync(tmpdir()).type === tmpfsMagic) process.env.TMPDIR = "/var/tmp";
