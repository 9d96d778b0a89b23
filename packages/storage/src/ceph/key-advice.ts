import { constants } from "node:os";
import { shellWord } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import type { DiskSource, StorageHost } from "../backend.ts";
import { clientName, runCephTool } from "./ceph-tool.ts";

/**
 * Tests whether the key may blocklist clients. A key cannot read its own capabilities, but a monitor checks them before
 * it parses an address, so an attempt to blocklist a malformed address reveals them without changing anything. The
 * `ceph` command would reject that address itself, so this script uses the underlying Python binding. The binding finds
 * the default keyring only after it has read a configuration file, even an empty one.
 */
const blocklistAttempt = `
import json, rados, sys
options = dict(zip(sys.argv[1::2], sys.argv[2::2]))
settings = {"mon_host": options["-m"]} if "-m" in options else {}
if "--keyfile" in options: settings.update(key=sys.stdin.read(), keyring="/dev/null")
cluster = rados.Rados(rados_id=options.get("--id"))
try: cluster.conf_read_file(options.get("--conf"))
except rados.ObjectNotFound: cluster.conf_read_file("/dev/null")
for name, value in settings.items(): cluster.conf_set(name, value)
cluster.connect()
print(-cluster.mon_command(json.dumps({"prefix": "osd blocklist", "blocklistop": "add", "addr": "none/0"}), b"")[0])
`;

export function lacksProfile(disk: DiskSource): string {
  const [client, pool] = [clientName(disk), disk.place.split("/")[0]];
  return (
    `the Ceph key ${client} lacks \`profile rbd\` and may not blocklist a dead host's client, so after a failover the guest stops with an I/O error: ` +
    `add it, as in \`ceph auth caps ${client} mon 'profile rbd' osd 'profile rbd pool=${pool}'\``
  );
}

export async function adviseOnImage(disk: DiskSource, host: StorageHost): Promise<readonly string[]> {
  try {
    const info = await runCephTool(disk, host, ["rbd", "info", "--format=json", "--", disk.place]);
    if (!(JSON.parse(info) as { features: string[] }).features.includes("exclusive-lock"))
      return [
        `${disk.place} has no exclusive lock, so a failover cannot blocklist its old client: run \`rbd feature enable ${shellWord(disk.place)} exclusive-lock\``,
      ];
    const output = await runCephTool(disk, host, ["/usr/bin/python3", "-c", blocklistAttempt], { programWords: 3 });
    return Number(output) === constants.errno.EACCES ? [lacksProfile(disk)] : [];
  } catch (error) {
    return [`this host cannot inspect ${disk.place}, or break its lock after a failover: ${reasonOf(error)}`];
  }
}
