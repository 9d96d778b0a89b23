import { expect, test, vi } from "vitest";
import { diskSite, diskXml, soon } from "./site.ts";

const [hash, word] = ["$6$salt$0123456789abcdefghijkl", "correct-horse"];
const encoded = Buffer.from(`#cloud-config\n# ${word}\n`).toString("base64");
const metadata =
  `<metadata><seed:user-data xmlns:seed='urn:berth:seed:1'>{users: [{hashed_passwd: ${hash}}]}</seed:user-data>` +
  `<setup:cloud-init xmlns:setup='urn:berth:setup:1'>${encoded}</setup:cloud-init></metadata>`;
const seedOf = (guest: string) => `/run/libvirt/berth/seeds/${guest}.iso`;
const devices = diskXml("db.qcow2") + diskXml(seedOf("db"), "<readonly/>", "vdz").replace("type='iso'", "type='raw'");
const edit = (xml: string) => xml.replace("<devices>", `${metadata}<devices>`);

const { fleet, on, sh, run, pidOf } = diskSite(
  2,
  [{ name: "db", devices, edit }],
  "qemu-img create -f qcow2 db.qcow2 4M",
);

/** Returns whether libvirt shows a secret on a read-only connection. */
async function isExposed(host: string, guest: string): Promise<boolean> {
  const shown = await on(host).sh(
    `virsh -r dumpxml ${guest}; virsh -r dumpxml --inactive ${guest}
    for each in $(virsh -r snapshot-list --name ${guest}); do virsh -r snapshot-dumpxml ${guest} $each; done`,
  );
  return shown.includes(hash) || shown.includes(encoded);
}

async function expectPrivateSeed(host: string, guest: string): Promise<void> {
  const seed = await on(host).sh(`stat -c %a ${seedOf(guest)}; grep -aF -e '${hash}' -e ${word} ${seedOf(guest)}`);
  for (const part of [/^600\n/, hash, word]) expect(seed).toMatch(part);
  expect(await isExposed(host, guest)).toBe(false);
}

test("only the guest can read its password hash and user data", () => expectPrivateSeed("h1", "db"));

test("a starting agent hides what an earlier release has exposed, and restarts no guest", async () => {
  const pid = await pidOf("db");
  await sh(
    `virsh metadata db urn:berth:setup:1 --key setup --set '<cloud-init>${encoded}</cloud-init>' --live --config
    virsh snapshot-create-as db old; chmod 644 ${seedOf("db")}`,
  );
  expect(await isExposed("h1", "db")).toBe(true);
  await fleet().host("h1").restart("agent");
  await vi.waitFor(() => expectPrivateSeed("h1", "db"), soon);
  expect([await pidOf("db"), await sh("virsh snapshot-current --name db")]).toEqual([pid, "old"]);
});

test("a clone and a migrated guest get the secrets, and keep them hidden", async () => {
  await run("clone db copy --host h2");
  await on("h2").runs("copy");
  await expectPrivateSeed("h2", "copy");
  await on("h2").sh("rm -r /var/lib/libvirt/cloud-init-secrets");
  await run("move db --to h2 --yes");
  await on("h2").runs("db");
  await expectPrivateSeed("h2", "db");
});
