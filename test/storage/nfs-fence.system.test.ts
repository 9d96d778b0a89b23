/** Tests `fence_nfsd` over real ssh against the kernel's NFS server. */
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { Lab } from "./lab/lab.ts";
import { type Machine, quote } from "./lab/machine.ts";
import { mountNfs, startNfsServer } from "./lab/nfs.ts";
import { type NfsFence, startNfsFence } from "./lab/nfs-fence.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

/** Addresses of h1. `bystander` has `ipv4` as a string prefix, and stands for another host. */
const [ipv4, ipv6, bystander] = ["10.78.0.1", "fd00::1", "10.78.0.11"];
let lab: Lab;
let nas: Machine;
let h1: Machine;
let h2: Machine;
let fence: NfsFence;

beforeAll(async () => {
  lab = await Lab.start();
  [nas, h1, h2] = await Promise.all([lab.boot("nas"), lab.boot("h1"), lab.boot("h2")]);
  await startNfsServer(nas, { leaseSeconds: 60 });
  fence = await startNfsFence(nas, ["h1", "h2"], [ipv6, bystander]);
  await mountNfs(h2, nas, 4);
});
afterAll(() => lab[Symbol.asyncDispose]());

function agent(parameters: Readonly<Record<string, string>>) {
  const lines = Object.entries({ ...fence.parameters, ...parameters }).map(([name, value]) =>
    quote(`${name}=${value}`),
  );
  return h2.attempt(`printf '%s\\n' ${lines.join(" ")} | ${fence.agent}`);
}

/** Mounts the export on h1 with these options, and holds a lock on a file in it. */
function lock(name: string, server: string, options: string): Promise<string> {
  return h1.run(`
    modprobe nfsv4; mkdir /mnt/${name}; mount.nfs ${server}:/ /mnt/${name} -o ${options}
    exec 9>/mnt/${name}/${name}; flock 9; sleep infinity &`);
}

async function lockedFiles(): Promise<string[]> {
  const names = await h2.run("cd /mnt/nfs4; for file in *; do flock -n $file true || echo $file; done");
  return names.split("\n");
}

it("frees all locks of a dead host, over all its addresses and minor versions, and no other host's", async () => {
  await nas.run(`
    modprobe ipv6; ip address add fd00::9/64 dev eth0 nodad; ip address add 10.78.0.19/24 dev eth0
    exportfs -i -o rw,no_root_squash,no_subtree_check,fsid=0 [fd00::]/64:/mnt/export
    echo "tcp 2050" >/proc/fs/nfsd/portlist`);
  await h1.run(`
    modprobe ipv6; ip address add ${ipv6}/64 dev eth0 nodad
    ip address add ${bystander}/32 dev eth0; ip route add 10.78.0.19 dev eth0 src ${bystander}`);
  await lock("v42", nas.address, "vers=4.2");
  await lock("v41", "[fd00::9]", "vers=4.1,port=2050");
  await lock("v40", nas.address, "vers=4.0");
  // With NFSv4.0, the server sees a separate client for each of its addresses.
  await lock("other", "10.78.0.19", "vers=4.0");
  const plug = `${ipv4},${ipv6}`;
  expect(await agent({ action: "status", plug })).toMatchObject({ status: 0, stdout: "Status: ON\n" });
  await h1.powerCut();
  expect(await lockedFiles()).toEqual(["other", "v40", "v41", "v42"]);

  expect(await agent({ action: "off", plug })).toMatchObject({ status: 0, stdout: "Success: expired 3\n" });
  expect(await lockedFiles()).toEqual(["other"]);
  expect(await agent({ action: "status", plug })).toMatchObject({ status: 2, stdout: "Status: OFF\n" });
  expect(await agent({ action: "off", plug })).toMatchObject({ status: 0, stdout: "Success: expired 0\n" });
});

it("expires a courtesy client, whose lease has already expired", async () => {
  const info = () => nas.run(`cat $(grep -l '"${bystander}:' /proc/fs/nfsd/clients/*/info)`);
  await expect.poll(info, { timeout: 240_000, interval: 5_000 }).toContain("status: courtesy");
  expect(await agent({ action: "off", plug: bystander })).toMatchObject({ status: 0, stdout: "Success: expired 1\n" });
});

it.each([
  [{ plug: "10.78.0.77" }, "10.78.0.77 is not among the arguments of this key's forced command"],
  [{ plug: "10.78.0.2" }, "10.78.0.2 is the caller's own address"],
  [{ plug: "h1" }, "plug must be the host's IP addresses"],
  [{ plug: ipv4, known_hosts: "/dev/null" }, "Host key verification failed"],
  [{ plug: ipv4, ipport: "2222" }, "Connection refused"],
])("fails for %o and reports why", async (parameters, why) => {
  expect(await agent({ action: "off", ...parameters })).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(why),
  });
});

it("the ssh key of fence_nfsd can run no other command on the server", async () => {
  const { identity_file, known_hosts, ip } = fence.parameters;
  const result = await h2.attempt(
    `ssh -F none -i ${identity_file} -o UserKnownHostsFile=${known_hosts} ${ip} hostname`,
  );
  expect(result).toMatchObject({ status: 1, stdout: "", stderr: expect.stringContaining("must be off or status") });
});
