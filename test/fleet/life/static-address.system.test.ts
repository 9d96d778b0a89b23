import { copyFileSync, writeFileSync } from "node:fs";
import { afterAll, expect, it, vi } from "vitest";
import { cloudImage } from "../../support/linux-guest/cloud-image.ts";
import { Site } from "./site.ts";

const site = new Site();

afterAll(() => site.machines.close());

it("has cloud-init set up static addresses, the login and the image's default user", {
  timeout: 1_500_000,
}, async () => {
  await site.open();
  copyFileSync(cloudImage(), site.file("guests/debian.qcow2"));
  writeFileSync(site.file("user-data"), "\ufeff#cloud-config\r\npassword: example\r\nhostname: renamed\r\n");
  site.on("h3", "for key in one two; do ssh-keygen -q -t ed25519 -N '' -f /share/$key; done");
  const login = "--ssh-key /share/one.pub --ssh-key /share/two.pub --user-data /share/user-data";
  const network = "--network lab --address 198.51.100.200/24 --gateway 198.51.100.1 --dns 198.51.100.53";
  site.berth(
    `new web1 --image /srv/guests/debian.qcow2 ${login} ${network} --memory 384M --cpus 1 --disk 2G --host h1 --push`,
  );
  const ssh = "ssh -q -F none -i /share/one -o BatchMode=yes -o ConnectTimeout=30 -o StrictHostKeyChecking=accept-new";
  const facts = await vi.waitFor(
    () => site.on("h1", `${ssh} berth@198.51.100.200 'hostname; ip route; id -un debian'`),
    { timeout: 900_000, interval: 5_000 },
  );
  expect(facts).toMatch(/^renamed\ndefault via 198.51.100.1 .*\ndebian$/ms);
});
