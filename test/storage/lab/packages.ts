/** The lab's packages are only unpacked, because installing them would start storage servers on the test machine. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { dirname } from "node:path";

const packages = [
  "user-mode-linux busybox-static kmod",
  "nfs-kernel-server nfs-common libnfsidmap1 rpcbind libwrap0 libevent-core-2.1-7 libtirpc3 libnsl2",
  "open-iscsi libisns0 libopeniscsiusr tgt libibverbs1 librdmacm1 sg3-utils libsgutils2-1.46-2",
  "lvm2 dmsetup libdevmapper-event1.02.1 libaio1 libedit2 udev libkmod2",
  "dmeventd liblvm2cmd2.03 thin-provisioning-tools multipath-tools kpartx liburcu8 sg3-utils-udev",
  "drbd-utils",
  "openssh-server",
].join(" ");

const download = `apt-get download ${packages}`;
const recipe = `
  ${download} || { apt-get update && ${download}; }
  for name in bin sbin lib; do mkdir -p usr/$name; ln -s usr/$name $name; done
  for deb in *.deb; do dpkg-deb --fsys-tarfile "$deb" | tar -x --keep-directory-symlink; rm "$deb"; done
  ln -s uml/modules usr/lib/modules
  (exec -a depmod usr/bin/kmod --basedir "$PWD" "$(ls usr/lib/modules)")
  gcc -O2 -shared -fPIC -Wl,-z,now -o xstate.so -x c - <<'END'
${readFileSync(`${import.meta.dirname}/xstate.c`, "utf8")}END`;

/** The directory is shared by all checkouts, so its name is a hash of the recipe. PrivateTmp would hide /var/tmp. */
export const labPackages = `/var/local/berth-lab/${createHash("sha256").update(recipe).digest("hex").slice(0, 12)}`;

export function unpackLabPackages(): void {
  mkdirSync(dirname(labPackages), { recursive: true });
  const draft = mkdtempSync(`${labPackages}-`);
  try {
    chmodSync(draft, 0o755);
    execFileSync("bash", ["-ec", recipe], { cwd: draft, stdio: "pipe" });
    // Another checkout may have finished unpacking first.
    if (!existsSync(labPackages)) renameSync(draft, labPackages);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}
