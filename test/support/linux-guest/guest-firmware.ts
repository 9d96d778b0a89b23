/** Writes and reads a UEFI boot entry and a TPM 2.0 NV index from inside the Linux guest, which has only BusyBox. */
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { constants, gunzipSync } from "node:zlib";
import type { SystemdHost } from "../systemd-host.ts";

export const labelBytes = 32;

const entryNumber = 0x0b00;
const entryName = "Boot0B00";
const variablePath = (name: string) => `/sys/firmware/efi/efivars/${name}-8be4df61-93ca-11d2-aa0d-00e098032b8c`;

const nvIndex = 0x0100_0b00;
const tpmOwner = 0x4000_0001;
const tpmCommands = { nvDefineSpace: 0x12a, nvWrite: 0x137, nvRead: 0x14e };
const tpmNvDefined = 0x14c;

export class GuestFirmware {
  readonly #host: SystemdHost;
  readonly #guest: string;

  constructor(host: SystemdHost, guest: string) {
    this.#host = host;
    this.#guest = guest;
  }

  /** Stores `label` as the title of the first boot entry and as the contents of the NV index. */
  write(label: string): void {
    this.#setVariable(entryName, this.#loadOption(label));
    const [entry, order] = [le(2, entryNumber), this.#variable("BootOrder")];
    if (!order.subarray(0, 2).equals(entry)) this.#setVariable("BootOrder", Buffer.concat([entry, order]));

    const [sha256, ownerReadsAndWrites] = [0x000b, 0x0002_0002];
    const index = [be(4, nvIndex), be(2, sha256), be(4, ownerReadsAndWrites), sized(), be(2, labelBytes)];
    this.#tpm(tpmCommands.nvDefineSpace, [tpmOwner], [sized(), sized(...index)], tpmNvDefined);
    this.#tpm(tpmCommands.nvWrite, [tpmOwner, nvIndex], [sized(Buffer.from(label)), be(2, 0)]);
  }

  read(): { readonly bootEntry: string; readonly tpm: string } {
    const [bootEntry = ""] = this.#variable(entryName).toString("utf16le", 6).split("\0");
    const response = this.#tpm(tpmCommands.nvRead, [tpmOwner, nvIndex], [be(2, labelBytes), be(2, 0)]);
    return { bootEntry, tpm: response.toString("latin1", 16, 16 + labelBytes) };
  }

  /** Whether the firmware started the running system through the entry, rather than by searching the disk. */
  hasBootedFromEntry(): boolean {
    return this.#variable("BootCurrent").readUInt16LE() === entryNumber;
  }

  /** An active EFI_LOAD_OPTION for the boot loader on partition 1, as efibootmgr writes it. */
  #loadOption(title: string): Buffer {
    const partition = this.#run("dd if=/dev/vda bs=512 skip=2 count=1 2> /dev/null | head -c 48 | xxd -p");
    const [guid, first, last] = [partition.subarray(16, 32), partition.readUInt32LE(32), partition.readUInt32LE(40)];
    const node = (type: number, subtype: number, ...parts: Buffer[]) =>
      Buffer.concat([Buffer.of(type, subtype), le(2, 4 + Buffer.concat(parts).length), ...parts]);
    const devicePath = Buffer.concat([
      node(4, 1, le(4, 1), le(8, first), le(8, last - first + 1), guid, Buffer.of(2, 2)),
      node(4, 4, Buffer.from("\\EFI\\BOOT\\BOOTX64.EFI\0", "utf16le")),
      node(0x7f, 0xff),
    ]);
    return Buffer.concat([le(4, 1), le(2, devicePath.length), Buffer.from(`${title}\0`, "utf16le"), devicePath]);
  }

  /** In efivarfs, four bytes of attributes precede the value. */
  #variable(name: string): Buffer {
    return this.#run(`xxd -p ${variablePath(name)}`).subarray(4);
  }

  #setVariable(name: string, value: Buffer): void {
    const nonVolatileAndVisible = 7;
    this.#run(`${singleWrite(Buffer.concat([le(4, nonVolatileAndVisible), value]))} > ${variablePath(name)}`);
  }

  /** Sends a TPM command, authorized by the owner's empty password (TPM 2.0 Library, part 3). */
  #tpm(code: number, handles: readonly number[], parameters: readonly Buffer[], toleratedError = 0): Buffer {
    const password = Buffer.concat([be(4, 0x4000_0009), sized(), be(1, 0), sized()]);
    const words = [code, ...handles, password.length].map((word) => be(4, word));
    const body = Buffer.concat([...words, password, ...parameters]);
    const command = Buffer.concat([be(2, 0x8002), be(4, 6 + body.length), body]);
    const response = this.#run(
      `exec 3<> /dev/tpm0; ${singleWrite(command)} >&3; dd bs=4096 count=1 status=none <&3 | xxd -p`,
    );
    const error = response.readUInt32BE(6);
    if (error !== 0 && error !== toleratedError)
      throw new Error(`TPM command 0x${code.toString(16)} failed with 0x${error.toString(16)}`);
    return response;
  }

  /** Decodes the command's hex output. The console stays open until then, because QEMU reads it only while open. */
  #run(command: string): Buffer {
    const id = randomUUID().slice(0, 8);
    const response = this.#host.must(`exec 3<> "$(virsh ttyconsole ${this.#guest})"; echo '${id} ${command}' >&3
      timeout --foreground 120 grep -a -m 1 'answer ${id} ' <&3`);
    const [, hex] = /\[answer \w+ 0 ([0-9a-f]*)\]/.exec(response) ?? [];
    if (hex === undefined) throw new Error(`${command} failed in ${this.#guest}: ${response}`);
    return Buffer.from(hex, "hex");
  }
}

/** efivarfs and the TPM device accept a message only in a single write. */
function singleWrite(bytes: Buffer): string {
  return `echo ${bytes.toString("hex")} | xxd -r -p > /run/message; dd if=/run/message bs=4096 status=none`;
}

function be(bytes: number, value: number): Buffer {
  return Buffer.from(value.toString(16).padStart(2 * bytes, "0"), "hex");
}

function le(bytes: number, value: number): Buffer {
  return be(bytes, value).reverse();
}

function sized(...parts: Buffer[]): Buffer {
  return Buffer.concat([be(2, Buffer.concat(parts).length), ...parts]);
}

/** Searches a command's output for `label`, both raw and gzipped and Base64-encoded as in a state record. */
export function findFirmware(host: SystemdHost, command: string, label: string): readonly string[] {
  host.must(`{ ${command}; } > /srv/guests/searched`);
  const bytes = readFileSync(join(host.share, "guests/searched"));
  const decoded = [...bytes.toString("latin1").matchAll(/H4sI[\w+/]{40,}/g)].map(([text]) =>
    gunzipSync(Buffer.from(text, "base64"), { finishFlush: constants.Z_SYNC_FLUSH }),
  );
  const has = (encoding: BufferEncoding) => [bytes, ...decoded].some((each) => each.includes(label, 0, encoding));
  return [...(has("utf16le") ? ["nvram"] : []), ...(has("latin1") ? ["tpm"] : [])];
}

export const stateDirectory = "find /var/lib/berth -ignore_readdir_race -type f ! -name '*.new' -exec cat {} +";
