/** Tests the agent's unit under a real systemd, with shell commands in place of its programs. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { SystemdHost } from "../../support/systemd-host.ts";

vi.setConfig({ testTimeout: 300_000 });

const unit = readFileSync(new URL("../../../deploy/systemd/berth-agent.service", import.meta.url), "utf8");

/** Starts a fake agent that takes 2 s to stop and then records whether the guest is still running. */
function startAgent(host: SystemdHost): void {
  const service = `[Service]
ExecStart=/bin/sleep infinity
ExecStop=/bin/sh -c 'sleep 2; systemctl is-active machine-guest.scope > /share/draft; mv /share/draft /share/guest'
`;
  writeFileSync(join(host.share, "berth-agent.service"), unit.slice(0, unit.indexOf("[Service]")) + service);
  host.must(`set -e; mkdir -p /var/lib/berth; touch /var/lib/berth/fleet.json
    cp /share/berth-agent.service /etc/systemd/system; systemctl daemon-reload; systemctl start berth-agent`);
}

test("without libvirt-guests, a shutdown leaves the guests running until the agent has stopped", async () => {
  await using host = await SystemdHost.boot();
  host.must("systemctl mask --now libvirt-guests.service; systemctl stop virt-guest-shutdown.target");
  startAgent(host);
  // Start a fake guest with the unit ordering that libvirt uses.
  const order = "-p After=libvirtd.service -p Before=virt-guest-shutdown.target";
  host.start(`exec systemd-run --scope --unit machine-guest ${order} sleep infinity`);
  await expect.poll(() => host.run("systemctl is-active machine-guest.scope").status, { timeout: 60_000 }).toBe(0);
  host.run("systemctl --no-block poweroff");
  const seen = join(host.share, "guest");
  await expect.poll(() => existsSync(seen), { timeout: 120_000 }).toBe(true);
  expect(readFileSync(seen, "utf8")).toBe("active\n");
});

test("the agent starts on a host without libvirt's units, such as a witness", async () => {
  await using host = await SystemdHost.boot();
  host.must(`systemctl stop libvirt-guests.service virt-guest-shutdown.target
    rm /lib/systemd/system/libvirt-guests.service /lib/systemd/system/virt-guest-shutdown.target`);
  startAgent(host);
  expect(host.must("systemctl show -P LoadState virt-guest-shutdown.target")).toBe("not-found\n");
  expect(host.must("systemctl is-active berth-agent")).toBe("active\n");
});
