/** A Ceph cluster with one pool for each of Berth's. The model names an image `rbd:POOL/NAME`. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { startCephServer } from "../../storage/scenarios/native-storages.ts";
import type { Fleet } from "../../support/fleet/fleet.ts";
import type { Image } from "../oracle/disks.ts";
import { poolNames } from "../oracle/model.ts";
import { guestImage } from "./guest-image.ts";
import { foreignMark, foreignVolume } from "./share.ts";

type Server = Awaited<ReturnType<typeof startCephServer>>;

/** Ceph's own binding reads all images in one process; `rbd` would need one for each. */
const listing = `import json, rados, rbd, sys, zlib
found = []
with rados.Rados(conffile="ceph.conf") as cluster:
  for pool in sys.argv[1:]:
    with cluster.open_ioctx(pool) as io:
      for name in rbd.RBD().list(io):
        try:
          with rbd.Image(io, name, read_only=True) as image:
            data = image.read(0, image.size())
            found.append([f"rbd:{pool}/{name}", {"pool": pool, "version": f"{image.id()} {len(data)} {zlib.crc32(data)}"}])
        except rbd.ImageNotFound:
          pass
print(json.dumps(found))
`;

export class CephPools {
  readonly #ceph: Server;

  private constructor(ceph: Server) {
    this.#ceph = ceph;
  }

  static async start(fleet: Fleet, stack: AsyncDisposableStack): Promise<CephPools> {
    const ceph = await startCephServer(fleet, stack, []);
    const { cluster, directory } = ceph;
    writeFileSync(`${directory}/list.py`, listing);
    await cluster.run("ceph auth caps client.libvirt mon 'profile rbd' osd 'profile rbd'");
    for (const [index, pool] of poolNames.entries()) {
      writeFileSync(`${directory}/foreign`, guestImage(1 + index));
      await cluster.run(`ceph osd pool create ${pool} 1; rbd import --no-progress foreign ${pool}/${foreignVolume}`);
    }
    await cluster.run(`rbd image-meta set fast/${foreignVolume} berth.owner '${foreignMark}'`);
    return new CephPools(ceph);
  }

  source(pool: string): string {
    return `rbd:${pool} --monitors ${this.#ceph.server.address} --key-file ${this.#ceph.directory}/libvirt.key`;
  }

  /** The processes that store the data. */
  servers(): number[] {
    const { stdout } = spawnSync("pgrep", ["--ns", String(this.#ceph.server.libvirtd.pid), "ceph-osd"]);
    return (String(stdout).match(/\d+/g) ?? []).map(Number);
  }

  async list(): Promise<Map<string, Image>> {
    return new Map(JSON.parse(await this.#ceph.cluster.run(`/usr/bin/python3 list.py ${poolNames.join(" ")}`)));
  }

  /** Returns where `qemu-img` finds an image of this cluster. */
  urlOf(image: string) {
    const { server, directory } = this.#ceph;
    const network = ["nsenter", "--target", String(server.libvirtd.pid), "--net"];
    return image.startsWith("rbd:") ? { url: `${image}:conf=${directory}/ceph.conf`, wrapper: network } : undefined;
  }
}
