/** Blocks the paths of the kernel's real NFS and iSCSI clients, and judges by the bytes on the server. */
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Operation } from "./holdback/path-server.ts";
import { createVolumeGroup, enableLvm, loginIscsi, startMultipath } from "./lab/iscsi.ts";
import { Lab } from "./lab/lab.ts";
import { startLioTarget } from "./lab/lio.ts";
import type { Machine } from "./lab/machine.ts";
import { mountNfs, nfsExport, startNfsServer } from "./lab/nfs.ts";
import { until } from "./scenarios/scenarios.ts";

const [first, second, ipv6] = ["10.78.0.9", "10.78.0.19", "fd00::9"];
const timeout = 400_000;

let lab: Lab;
let nas: Machine;
let host: Machine;
let writers = 0;

beforeAll(async () => {
  lab = await Lab.start();
  [nas, host] = await Promise.all([lab.boot("nas"), lab.boot("h1")]);
  await nas.run(`modprobe ipv6; ip address add ${ipv6}/64 dev eth0 nodad; ip address add ${second}/24 dev eth0`);
  await host.run(`
    modprobe ipv6; ip address add fd00::1/64 dev eth0 nodad
    node ${join(import.meta.dirname, "holdback/path-server.ts")} &
    # Packets wait for an unanswered neighbor for as long as the test lasts, so only a flush discards them.
    echo 1000 | tee /proc/sys/net/ipv{4,6}/neigh/eth0/mcast_solicit`);
  await startNfsServer(nas);
  await startLioTarget(nas);
  await nas.run(`exportfs -i -o rw,sync,no_root_squash,no_subtree_check,fsid=0 [fd00::]/64:${nfsExport}`);
  await host.run("until [ -S /run/paths.sock ]; do sleep 0.2; done");
}, timeout);

afterAll(() => lab?.[Symbol.asyncDispose]());

/** A process that has files open, and writes a letter to the start of each for every line that it is sent. */
class Writer {
  readonly #directory = `/run/writer${++writers}`;
  #pid = "";

  static async open(...files: readonly string[]): Promise<Writer> {
    const writer = new Writer();
    const directory = writer.#directory;
    const descriptors = files.map((_, index) => index + 5);
    writer.#pid = await host.run(`
      mkdir ${directory}; cd ${directory}; mkfifo lines
      (exec ${files.map((file, index) => `${descriptors[index]}<>${file}`).join(" ")} 4<>lines; touch open
      while read -r letter <&4; do
        head -c 4096 /dev/zero | tr '\\0' $letter >block
        for fd in ${descriptors.join(" ")}; do
          (dd if=block of=/dev/fd/$fd bs=4096 oflag=direct conv=notrunc status=none && r=ok || r=failed; echo $r >>$letter) &
        done
      done) </dev/null &>log &
      until [ -e open ]; do sleep 0.1; done; echo $!`);
    return writer;
  }

  async write(letter: string): Promise<void> {
    await host.run(`echo ${letter} >${this.#directory}/lines`);
  }

  async results(letter: string): Promise<readonly string[]> {
    return (await host.run(`cat ${this.#directory}/${letter} 2>/dev/null || true`)).split("\n").filter(Boolean);
  }

  async call(operation: Operation): Promise<unknown> {
    return JSON.parse(await host.run(`echo ${operation} ${this.#pid} | socat -t 60 - UNIX:/run/paths.sock`));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await lab.heal();
    await this.call("unblock");
    await host.run(`kill ${this.#pid}`);
  }
}

/** Counts the connections' attempts to send or reconnect that a block has refused. */
async function refusals(): Promise<number> {
  const counters = await host.run(`
    nstat -asz IpOutNoRoutes Ip6OutNoRoutes TcpExtTCPRetransFail; grep XfrmOutPolBlock /proc/net/xfrm_stat`);
  return [...counters.matchAll(/^\w+\s+(\d+)/gm)].reduce((sum, [, count]) => sum + Number(count), 0);
}

async function awaitRefusals(count: number): Promise<void> {
  const before = await refusals();
  await until("the clients have tried again", async () => (await refusals()) >= before + count, { everyMs: 200 });
}

/** Queues a write during an outage, blocks its paths, ends the outage, and checks that only unblocking delivers it. */
async function holdBack(writer: Writer, onServer: () => Promise<string>, meanwhile?: () => Promise<void>) {
  await writer.write("a");
  await until("the first write has arrived", async () => /^a+$/.test(await onServer()), { everyMs: 200 });
  const before = await onServer();
  await lab.cut("h1", "nas");
  await host.run(`ip neighbor flush to ${first}; ip neighbor flush to ${second}; ip neighbor flush to ${ipv6}`);
  await writer.write("b");
  await host.run("until ip neighbor show nud incomplete | grep -q .; do sleep 0.1; done");
  expect(await writer.call("block")).toEqual({ missing: await writer.call("paths") });
  await lab.heal();
  // A witness on the storage server stays reachable.
  await host.run(`exec 3<>/dev/tcp/${first}/23; echo /dev/null/none >&3`);
  await meanwhile?.();
  await awaitRefusals(before.length + 1);
  expect(await writer.call("check")).toEqual({ missing: [] });
  expect([await onServer(), await writer.results("b")]).toEqual([before, []]);
  expect(await writer.call("unblock")).toBeNull();
  await until("the write has ended", async () => (await writer.results("b")).length === before.length);
  expect(await writer.results("b")).not.toContain("failed");
  expect(await onServer()).toBe("b".repeat(before.length));
  expect(await host.run("{ ip rule; ip -6 rule; } | sed -n /unreachable/p; ip xfrm policy")).toBe("");
}

describe("NFS", { timeout }, () => {
  const onServer = (names: string) => () => nas.run(`for name in ${names}; do head -c 1 ${nfsExport}/$name; done`);

  beforeAll(async () => {
    await mountNfs(host, nas, 3);
    await mountNfs(host, nas, 4, ["nconnect=2"]);
    await host.run(`mkdir /mnt/ipv6; mount.nfs [${ipv6}]:/ /mnt/ipv6 -o vers=4.0`);
  }, timeout);

  it("holds back writes of versions 3 and 4, with nconnect and over IPv6", async () => {
    await using writer = await Writer.open("/mnt/nfs3/one", "/mnt/nfs4/two", "/mnt/ipv6/three");
    expect(await writer.call("paths")).toEqual([
      { address: first, port: 2049 },
      { address: first, port: 111 },
      { address: ipv6, port: 2049 },
    ]);
    await holdBack(writer, onServer("one two three"));
  });

  it("keeps the writes while the client reconnects and the network is reloaded", async () => {
    await using writer = await Writer.open("/mnt/nfs3/four", "/mnt/nfs4/five");
    await holdBack(writer, onServer("four five"), async () => {
      await host.run(`
        # Setting a transport's address closes its connection.
        for file in $(grep -lx ${first} /sys/kernel/sunrpc/xprt-switches/*/*/dstaddr); do echo ${first} >$file & done
        ip rule flush; ip rule add priority 32766 table main protocol kernel
        ip link set eth0 down; ip link set eth0 up
        # systemd-networkd has done its work once it has removed an ordinary rule.
        ip rule add priority 100 to 10.78.0.77 unreachable
        grep -q ^systemd-network: /etc/passwd || echo systemd-network:x:989:989::/:/bin/false >>/etc/passwd
        mkdir -p /run/systemd/network
        printf '[Match]\\nName=eth0\\n[Network]\\nAddress=${host.address}/24\\n' >/run/systemd/network/10-lab.network
        udevadm trigger --settle --action add --subsystem-match net
        /usr/lib/systemd/systemd-networkd &
        while ip rule show | grep -q 10.78.0.77; do sleep 0.2; done
        kill $!`);
    });
  });

  it("reports a block that something has removed, and restores it", async () => {
    await using writer = await Writer.open("/mnt/nfs4/six");
    await writer.call("block");
    await host.run("ip rule delete priority 0 unreachable");
    expect(await writer.call("check")).toEqual({ missing: [{ address: first, port: 2049 }] });
    expect(await writer.call("check")).toEqual({ missing: [] });
  });

  it("reports that a server cannot be blocked once its address has moved to this host", async () => {
    await using writer = await Writer.open("/mnt/nfs4/seven");
    await host.run(`ip address add ${first}/32 dev lo`);
    const outcome = await writer.call("block");
    await host.run(`ip address delete ${first}/32 dev lo`);
    expect(outcome).toMatchObject({ problem: expect.stringContaining("this host's own address") });
  });

  it("knows no paths of a process that also writes through FUSE", async () => {
    await host.run("modprobe fuse; mkdir /mnt/{plain,fuse}; bindfs /mnt/plain /mnt/fuse");
    await using writer = await Writer.open("/mnt/nfs4/eight", "/mnt/fuse/disk");
    expect(await writer.call("paths")).toBeNull();
  });
});

describe("iSCSI", { timeout }, () => {
  let map = "";

  /** The first session is routed, and the second is bound to the interface. */
  beforeAll(async () => {
    await enableLvm(host);
    const [lun = ""] = await loginIscsi(host, nas);
    await nas.run(`mkdir "$(echo /sys/kernel/config/target/iscsi/*/tpgt_1/np)/${second}:3260"`);
    await host.run(`
      iscsiadm -m iface -I bound -o new
      iscsiadm -m iface -I bound -o update -n iface.net_ifacename -v eth0
      node="iscsiadm -m node -T iqn.2026-01.test:disks -p ${second} -I bound"
      $node -o new; $node --login
      printf 'defaults {\\n no_path_retry queue\\n}\\noverrides {\\n no_path_retry queue\\n}\\n' >/etc/multipath.conf`);
    map = await startMultipath(host, lun);
    await host.run(`until [ $(ls /sys/block/$(basename $(realpath ${map}))/slaves | wc -l) = 2 ]; do sleep 0.2; done`);
  }, timeout);

  it("holds back a write to a logical volume on both paths of a multipath device, through a new login", async () => {
    const [volume = ""] = await createVolumeGroup(host, "guests", [map], ["db"]);
    const offset = await host.run(`lvchange -ay guests/db; pvs --noheadings --units s --nosuffix -o pe_start ${map}`);
    await using writer = await Writer.open(volume);
    expect(await writer.call("paths")).toEqual([
      { address: first, port: 3260 },
      { address: second, port: 3260, isBound: true },
    ]);
    const onServer = () => nas.run(`dd if=/dev/ubda skip=${offset} count=1 iflag=direct status=none | head -c 1`);
    await holdBack(writer, onServer, async () => {
      await until("both sessions have failed", async () => (await writer.call("offline")) === true);
    });
    expect(await writer.call("offline")).toBe(false);
  });

  it("finds the paths below a local file system", async () => {
    await host.run(`
      lvcreate -qy -n files -L 16M guests; mkfs.ext4 -q /dev/guests/files
      mkdir /mnt/files; mount /dev/guests/files /mnt/files`);
    await using writer = await Writer.open("/mnt/files/disk");
    expect(await writer.call("depended")).toMatchObject([{ address: first }, { address: second }]);
  });
});
