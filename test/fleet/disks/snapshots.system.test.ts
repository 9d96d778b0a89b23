import { expect, test } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { agentOf } from "../../support/fleet/moving-fleet.ts";
import { agentGuestFiles, agentGuestXml } from "../../support/linux-guest/agent-guest.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const twoDisks = (name: string, format: string) => ({
  name,
  devices: diskXml(`${name}.${format}`) + diskXml(`${name}2.${format}`, "", "vdb"),
});
const linux = (name: string, format: string) => ({
  name,
  edit: () => agentGuestXml(name, `${nasPath}/boot`).replace("<devices>", `<devices>${diskXml(`${name}.${format}`)}`),
});

const { fleet, sh, run, write, contents, contentsOf, runs } = diskSite(
  1,
  [twoDisks("web", "qcow2"), twoDisks("db", "raw"), linux("files", "raw"), linux("clock", "qcow2")],
  `truncate -s 4M db.raw db2.raw template.raw; qemu-img create -f qcow2 -F raw -b template.raw web.qcow2
  qemu-img create -f qcow2 web2.qcow2 4M; qemu-img create -f qcow2 clock.qcow2 4M
  /sbin/mkfs.ext4 -q files.raw 16M; cp -r ${agentGuestFiles()} boot`,
);

const ask = async (guest: string, execute: string, args = {}) =>
  JSON.parse(await sh(`virsh qemu-agent-command ${guest} '${JSON.stringify({ execute, arguments: args })}'`)).return;
const freezeStatus = () => ask("files", "guest-fsfreeze-status");

test.each([
  ["internal", "web", "web.qcow2 web2.qcow2"],
  ["external", "db", "db.raw db2.raw"],
])("%s snapshots of two disks work on a running and a stopped guest, and leave no file", async (_, guest, files) => {
  await write(guest, 1);
  await run(`snapshot create ${guest} live`);
  await write(guest, 2);
  await run(`snapshot revert ${guest} live --yes`);
  await runs(guest);
  expect(await contents(guest)).toBe("01 00");
  await write(guest, 3);
  await run(`stop ${guest}`);
  await run(`snapshot create ${guest} off`);
  await run(`start ${guest}`);
  await write(guest, 4);
  await run(`snapshot revert ${guest} off --yes`);
  await runs(guest);
  for (const name of ["live", "off"]) await run(`snapshot delete ${guest} ${name} --yes`);
  await run(`stop ${guest}`);
  await run(`start ${guest}`);
  expect([await contents(guest), await sh(`echo ${guest}*`)]).toEqual(["03 00", files]);
});

test("a guest stays on its overlay through changes of its hardware, and its policy has not drifted", async () => {
  await run("clone db copy --host any");
  await runs("copy");
  // After an external snapshot, Berth's own are external too.
  await sh(`virsh snapshot-create-as copy first --disk-only \\
    $(for disk in vda vdb; do echo --diskspec $disk,file=$PWD/copy-$disk.first.qcow2; done)`);
  await run("snapshot create copy second");
  await write("copy", 5);
  await run("stop copy");
  for (const line of ["set copy --cpus 2", "attach copy --disk 4M", "detach copy --disk vdc --yes", "start copy"])
    await run(line);
  expect(await sh("virsh domblklist copy | grep -c second.qcow2")).toBe("2");
  expect(await contents("copy")).toBe("05 00");
  const findings = (await agentOf(fleet().host("h1")).status()).items[0]?.findings;
  expect(findings?.map(({ code }) => code)).not.toContain("POLICY_DRIFTED");
});

test("a detached disk returns only with the overlay of its snapshot, by command and by policy", async () => {
  const [base, overlay] = [`${nasPath}/db2.raw`, `${nasPath}/db-vdb.kept.qcow2`];
  const disks = () => sh("virsh domblklist db");
  // The overlay of the first snapshot stays unwritten, and so is no newer than the base.
  for (const name of ["idle", "kept"]) await run(`snapshot create db ${name}`);
  await write("db", 7, "0 1M", 1);
  await run("stop db");
  expect(await run("detach db --disk vdb")).toContain(`whose image ${overlay} is kept`);
  await run("start db");
  expect(await run(`attach db --disk ${base}`, 6)).toContain(`is the base of the overlay ${overlay}`);
  await run("policy rollback --yes --wait");
  await expect.poll(() => run("get promises db -o json"), soon).toContain("is the base of the overlay");
  expect(await disks()).not.toContain(base);
  await run("policy rollback --yes --wait");
  await run(`attach db --disk ${overlay}`);
  expect(await disks()).toContain(overlay);
});

test.each([
  ["internal", "qcow2"],
  ["external", "raw"],
])(
  "a guest starts again after a revert to an %s snapshot from before its disk's change of target",
  async (_, format) => {
    const guest = `shifted-${format}`;
    const image = `qemu-img create -f ${format} ${guest}.${format} 4M; chmod 666 ${guest}.${format}`;
    const head = `<domain type='qemu'><name>${guest}</name><memory unit='MiB'>32</memory><os><type>hvm</type></os>`;
    await sh(`${image}; echo "${head}<devices>${diskXml(`${guest}.${format}`)}</devices></domain>" > /run/shifted.xml`);
    await sh(`virsh define /run/shifted.xml; virsh start ${guest}; rm -rf /run/site`);
    await run(`import ${guest} --host any --push --yes`);
    await runs(guest);
    await run(`set ${guest} --shutdown-timeout 1s`);
    await write(guest, 1);
    await run(`snapshot create ${guest} early`);
    await write(guest, 2);
    await run(`stop ${guest} --yes`);
    await run("policy pull /run/site");
    await sh(`sed -i "/<name>${guest}</,/<.devices>/ s|vda|vdd|" /run/site/*.cf`);
    await run("policy push /run/site --wait --yes");
    for (const line of [`start ${guest}`, `snapshot revert ${guest} early --yes`]) await run(line);
    await runs(guest);
    for (const line of [`stop ${guest} --yes`, `start ${guest}`]) await run(line);
    expect(await sh(`virsh domblklist ${guest} | grep -o '^ vd.' | xargs`)).toBe("vdd");
    expect(await contentsOf(await sh(`virsh domblklist ${guest} | awk '$1 == "vdd" { print $2 }'`))).toBe("01 00");
  },
);

test.each([
  ["an incomplete copy", "cut.qcow2", "qcow2", "is incomplete"],
  ["a link to the backing image of a stopped guest", "link.raw", "raw", "is a backing image of web"],
])("a pushed policy gives a running guest no disk that is %s", async (_, file, format, why) => {
  await run("stop web");
  const disk = `<disk type='file'><driver type='${format}'/><source file='${nasPath}/${file}'/><target dev='vdc'/></disk>`;
  await sh("head -c 2M /dev/urandom > data; qemu-img convert -O qcow2 data cut.qcow2; truncate -s 1M cut.qcow2");
  await sh("rm -rf /run/site; ln -sf template.raw link.raw");
  await run("policy pull /run/site");
  await sh(`sed -i "/<name>db</,/<.devices>/ s|</devices>|${disk}&|" /run/site/*.cf`);
  await run("policy push /run/site --wait --yes");
  await expect.poll(() => run("get promises db -o json"), soon).toContain(why);
  expect(await sh("virsh domblklist db")).not.toContain(file);
  await run("policy rollback --yes --wait");
  await run("start web");
});

test("no guest gets an overlay on a disk to which another writes", async () => {
  await sh("qemu-img create -u -f qcow2 -F qcow2 -b $PWD/web2.qcow2 peek.qcow2 4M");
  await runs("web");
  expect(await run(`attach db --disk ${nasPath}/peek.qcow2`, 6)).toContain("web2.qcow2, to which web writes");
});

test("a snapshot without memory has a clean file system, and the guest is thawed", async () => {
  await expect.poll(freezeStatus, { ...soon, timeout: 180_000 }).toBe("thawed");
  const script = "mkdir /proc /mnt; mount -t proc proc /proc; mount -t ext4 /dev/vda /mnt && echo cached > /mnt/note";
  const { pid } = await ask("files", "guest-exec", { path: "/bin/sh", arg: ["-c", script] });
  await expect.poll(() => ask("files", "guest-exec-status", { pid }), soon).toMatchObject({ exitcode: 0 });
  await run("snapshot create files clean");
  expect(await sh("/sbin/debugfs -R 'cat note' files.raw")).toBe("cached");
  expect(await freezeStatus()).toBe("thawed");
});

test("another program's freeze outlasts a snapshot", async () => {
  await sh("virsh domfsfreeze files");
  await run("snapshot create files frozen");
  expect(await freezeStatus()).toBe("frozen");
  await sh("virsh domfsthaw files");
});

test("the clock is right after a revert with memory", async () => {
  await expect.poll(() => ask("clock", "guest-set-time", { time: 1e18 }), soon).toEqual({});
  // With a guest that is paused, the agent does not correct the clock before the snapshot has it.
  await sh("virsh suspend clock; virsh snapshot-create-as clock old; virsh resume clock || true");
  await runs("clock");
  await run("snapshot revert clock old --yes");
  expect(Math.abs((await ask("clock", "guest-get-time")) / 1e6 - Date.now())).toBeLessThan(10_000);
});

test("the standby ends the freeze of an agent that stays dead", async () => {
  await sh("virsh metadata files urn:berth:freeze:1 --live --key freeze --set '<mark/>'; virsh domfsfreeze files");
  fleet().host("h1").daemon("agent").signal("SIGKILL");
  await expect.poll(freezeStatus, soon).toBe("thawed");
});
