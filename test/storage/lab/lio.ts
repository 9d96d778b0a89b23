/** Unlike tgt, the kernel's iSCSI target LIO keeps a host's registration across a new login, as SPC-3 requires. */
import type { Machine } from "./machine.ts";

export async function startLioTarget(server: Machine): Promise<void> {
  const luns = server.diskFiles.map((_, index) => {
    const [disk, lun] = [`$root/core/iblock_0/disk${index}`, `$group/lun/lun_${index + 1}`];
    return `mkdir -p ${disk} ${lun}
      echo udev_path=/dev/ubd${String.fromCharCode(97 + index)} >${disk}/control
      echo 1 >${disk}/enable
      echo be570000-0000-4000-8000-00000000000${index} >${disk}/wwn/vpd_unit_serial
      ln -s ${disk} ${lun}/disk`;
  });
  await server.run(`
    modprobe -a crc32c configfs target_core_iblock iscsi_target_mod
    mount -t configfs configfs /sys/kernel/config
    root=/sys/kernel/config/target
    mkdir -p /etc/target/pr; echo /etc/target >$root/dbroot
    group=$root/iscsi/iqn.2026-01.test:disks/tpgt_1
    ${luns.join("\n")}
    for setting in authentication=0 generate_node_acls=1 cache_dynamic_acls=1 demo_mode_write_protect=0; do
      echo \${setting#*=} >$group/attrib/\${setting%=*}
    done
    mkdir $group/np/${server.address}:3260
    echo 1 >$group/enable`);
}
