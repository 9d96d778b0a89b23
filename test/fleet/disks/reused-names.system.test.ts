/** Which files belong to a guest, and what a new guest gets when it has the name of a deleted one. */
import { readFileSync } from "node:fs";
import { beforeAll, expect, test } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { agentOf } from "../../support/fleet/moving-fleet.ts";
import { diskSite, diskXml, soon } from "./site.ts";

const { fleet, on, sh, run, write, contents, contentsOf, runs } = diskSite(
  2,
  [{ name: "db", devices: diskXml("db.raw") }],
  `truncate -s 4M db.raw; mkdir slow fast
  for name in lent manual db-vdd; do qemu-img create -f qcow2 $name.qcow2 4M; qemu-io -c 'write -P 7 0 1M' $name.qcow2; done`,
);
const create = (guest: string, more: string) =>
  `new ${guest} --pxe --bridge br0 --memory 64M --cpus 1 --disk 4M ${more}`;
const policyNumber = async () => (await fleet().host("h1").snapshot()).rollout?.newest?.number;

async function planNewInApi(name: string) {
  const host = fleet().host("h1");
  const definition = { name, hostClass: "any", cpus: 1, memoryMib: 64, diskMib: 4, user: "berth", keys: [] };
  const token = readFileSync(`${host.stateDir}/jobs/policy-token`, "utf8").trim();
  return agentOf(host).jobs.plan({ command: { kind: "new", definition }, policy_token: token });
}

beforeAll(() => Promise.all(["h1", "h2"].map((host) => on(host).sh("ip link add br0 up type bridge"))));

test("deleting a template deletes the copy that Berth has made, and keeps an attached image", async () => {
  await run("clone db golden --down");
  await run(`attach golden --disk ${nasPath}/lent.qcow2`);
  expect(await run("delete golden --disks --yes")).toContain("lent.qcow2 is kept");
  expect(await sh("ls")).not.toContain("golden");
  expect(await contentsOf("lent.qcow2")).toBe("07 00");
});

test("deleting a stopped guest keeps the existing images that it was given, whatever their names", async () => {
  await run("stop db");
  await sh("virsh attach-disk db $PWD/manual.qcow2 vdb --subdriver qcow2 --config");
  await run("attach db --disk 2M");
  await run(`attach db --disk ${nasPath}/db-vdd.qcow2`);
  const output = await run("delete db --disks --yes");
  for (const file of ["manual.qcow2", "db-vdd.qcow2"]) {
    expect(output).toContain(`${file} is kept`);
    expect(await contentsOf(file)).toBe("07 00");
  }
  expect(await sh("echo db*")).toBe("db-vdd.qcow2");
  await planNewInApi("db");
});

test("a new guest is refused if another host has a file at the path of its disk", async () => {
  await on("h2").sh("mkdir -p /var/lib/libvirt/images; touch /var/lib/libvirt/images/app.qcow2");
  await expect(planNewInApi("app")).rejects.toThrow("app.qcow2 already exists on h2");
  await run(create("app", "--host h1 --push --dry-run"));
});

test("no new guest takes the moved disk of a deleted one, and a rollback brings that guest back", async () => {
  for (const pool of ["slow", "fast"]) await run(`pool add ${pool} dir:${nasPath}/${pool}`);
  await run(create("shop", "--host h1 --pool slow --push"));
  await runs("shop");
  await run("set shop --pool fast");
  await write("shop", 5);
  const beforeDeletion = await policyNumber();
  await run("delete shop --yes");
  expect(await run(create("shop", "--pool slow --push --dry-run"))).toContain(`named shop keeps ${nasPath}/fast/`);

  await sh(`cat > /run/site.cf <<END
    body common control { bundlesequence => { "site" }; }
    body environment_resources small { env_memory => "65536"; env_disk => "4"; }
    bundle agent site { guest_environments:
      "shop" environment_type => "kvm", environment_host => "h1", environment_resources => small; }\nEND`);
  await run("policy push /run/site.cf --force --yes");
  await runs("shop");
  expect(await contents("shop")).toBe("00");
  await run("delete shop --disks --yes");

  await run(`policy rollback --to ${beforeDeletion} --yes`);
  await runs("shop");
  expect(await contents("shop")).toBe("05 00");
});

test("a rollback after a clone has had the name brings the guest back once the clone is off", async () => {
  await run("clone shop template --down");
  await write("shop", 6);
  const beforeDeletion = await policyNumber();
  await run("delete shop --yes");
  expect(await run("clone template shop")).toContain("An earlier guest named shop keeps");
  await runs("shop");
  const clone = await sh("virsh domuuid shop");
  await run(`policy rollback --to ${beforeDeletion} --yes`);
  await expect.poll(() => run("explain shop"), soon).toContain("is not the guest that policy describes");
  await sh("virsh destroy shop");
  await expect.poll(() => sh("virsh domuuid shop"), soon).not.toBe(clone);
  await runs("shop");
  expect(await contents("shop")).toBe("06 00");
});

test("a new guest starts blank after the kept disks of its name are deleted", async () => {
  await run("delete shop --yes");
  await run("delete shop --disks --yes");
  await run(create("shop", "--host h2 --pool slow --push"));
  await on("h2").runs("shop");
  expect(await on("h2").contents("shop")).toBe("00");
});

test("a stopped and deleted guest is adopted as it runs, once an operator has started it again", async () => {
  await on("h2").sh("virsh dumpxml --inactive shop > /run/shop.xml");
  await run("stop shop");
  await run("delete shop --yes");
  await on("h2").sh("virsh define /run/shop.xml; virsh start shop");
  const pid = await on("h2").pidOf("shop");
  await run("import shop --host any --push");
  await on("h2").runs("shop");
  expect(await on("h2").pidOf("shop")).toBe(pid);
});

test("a new guest does not get the TPM of a deleted one", async () => {
  const secure = create("vault", "--uefi --host h1 --pool slow --push");
  // Some nested KVMs halt this firmware at once, so the test waits for each start instead of a running guest.
  const eventsOfLastGuest = async () => (await run("events")).split("create the disk of vault").at(-1);
  const starts = () => expect.poll(eventsOfLastGuest, soon).toContain("vault is resumed");
  await run(secure);
  await starts();
  const tpm = "/var/lib/libvirt/swtpm/$(virsh domuuid vault)/tpm2";
  await sh(`touch ${tpm}/earlier`);
  await run("delete vault --disks --yes");
  await run(secure);
  await starts();
  expect(await sh(`ls ${tpm}`)).not.toContain("earlier");
});

test("a guest does not return to the disk that it has moved from after two others have had its name", async () => {
  await run(create("inn", "--host h1 --pool slow --push"));
  await runs("inn");
  const beforeMove = await policyNumber();
  await run("set inn --pool fast");
  await write("inn", 8);
  await run("delete inn --yes");
  for (const command of ["clone template inn", create("inn", "--host h1 --pool slow --push")]) {
    await run(command);
    await runs("inn");
    await run("delete inn --disks --yes");
  }
  await run(`policy rollback --to ${beforeMove} --yes`);
  await runs("inn");
  expect(await contents("inn")).toBe("08 00");
});
