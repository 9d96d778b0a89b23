/**
 * A real file system whose disk fails writes on demand, while `df` shows enough space: ext4 on a loop device that is
 * thinly provisioned from a tmpfs. Each function returns a shell script, which runs as root in any mount namespace.
 */

/**
 * `early`: the first write fails. `late`: a write fails after 2 MiB. `flush`: every write succeeds in the page cache, and
 * only the flush reports that the data is lost.
 */
export const storageFaults = ["early", "late", "flush"] as const;
export type StorageFault = (typeof storageFaults)[number];

export class FailingStorage {
  /** The directory that the product uses. */
  readonly path: string;
  readonly #work: string;
  readonly #isFuse: boolean;

  /** @param isFuse puts bindfs in front, which ignores O_DIRECT and which Berth takes for shared storage */
  constructor(path: string, isFuse: boolean) {
    this.path = path;
    this.#work = `${path}.disk`;
    this.#isFuse = isFuse;
  }

  /** The journal and the inode tables get their blocks now, so only data that is written later can fail. */
  mount(): string {
    const work = this.#work;
    const options = "lazy_itable_init=0,lazy_journal_init=0,nodiscard";
    return `mkdir -p ${work}/pool ${work}/files ${this.path}; mount -t tmpfs -o size=1G pool ${work}/pool
      truncate -s 1G ${work}/pool/disk
      UNIX_IO_NOZEROOUT=1 mkfs.ext4 -q -m 0 -b 4096 -J size=4 -N 400 -I 4096 -O inline_data -E ${options} ${work}/pool/disk
      fallocate -l 2M ${work}/pool/disk; mount -o loop ${work}/pool/disk ${work}/files
      ${this.#isFuse ? "bindfs -o attr_timeout=0,entry_timeout=0" : "mount --bind"} ${work}/files ${this.path}`;
  }

  fail(fault: StorageFault): string {
    const work = this.#work;
    const usedKib = `$(df -k --output=used ${work}/pool | tail -n 1)`;
    return `sync -f ${work}/files 2>/dev/null || sync -f ${work}/files; fstrim ${work}/files
      mount -o remount,size=$((${usedKib} + ${fault === "early" ? 0 : 2048}))k ${work}/pool
      mount -o remount,${fault === "flush" ? "async" : "sync"} ${work}/files`;
  }

  /** The page cache still has the data that was lost, so this drops it. */
  repair(): string {
    const work = this.#work;
    return `mount -o remount,size=1G ${work}/pool; mount -o remount,async ${work}/files
      find ${work}/files -type f -exec sh -c 'sync "$0" || true; dd if="$0" iflag=nocache count=0 status=none' {} ';' 2>/dev/null`;
  }

  unmount(): string {
    return `umount -l ${this.path} ${this.#work}/files ${this.#work}/pool`;
  }
}
