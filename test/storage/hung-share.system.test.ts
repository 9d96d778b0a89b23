import { profiles } from "@berth/claims";
import { expect, it } from "vitest";
import { fleetPolicy } from "../support/fleet/fleet-policy.ts";
import { Lab } from "./lab/lab.ts";
import { LabFleet } from "./lab/lab-fleet.ts";
import { startNfsServer } from "./lab/nfs.ts";

it("both services restart while NFS shares on libvirt's directories and on /home hang", {
  timeout: 400_000,
}, async () => {
  await using lab = await Lab.start();
  await using fleet = new LabFleet(lab);
  const [nas, h1] = await Promise.all([lab.boot("nas"), lab.boot("h1"), fleet.create(profiles.lan)]);
  await Promise.all([startNfsServer(nas), fleet.startLibvirt(h1)]);
  await h1.run(
    "for path in /var/lib/libvirt/{images,swtpm,qemu/nvram} /home; do mkdir -p $path; mount.nfs nas:/ $path -o vers=4.2,noac; done",
  );
  await fleet.startBerth(h1, { policy: fleetPolicy([]) });
  await lab.cut("h1", "nas");
  expect((await h1.attempt("timeout -s KILL 2 stat /var/lib/libvirt/images")).status).toBe(137);
  await h1.run("systemctl restart berth-dead-man berth-agent");
  expect(await h1.run("systemctl is-active berth-dead-man berth-agent")).toBe("active\nactive");
});
