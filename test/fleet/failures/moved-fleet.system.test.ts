/** All hosts change their addresses at once, as in a subnet renumbering. Their network has no default route. */
import { writeFileSync } from "node:fs";
import { expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

const moved = (index: number) => `10.77.0.${101 + index}`;

/** Writes the new addresses to `/etc/hosts` on each host, in place of DNS. */
async function name(fleet: Fleet): Promise<void> {
  const text = fleet.hosts.map((host, index) => `${moved(index)} ${host.name}\n`).join("");
  for (const { libvirtd } of fleet.hosts) {
    writeFileSync(libvirtd.outsidePath("/run/hosts"), `127.0.0.1 localhost\n${text}`);
    await libvirtd.run("mount", "--bind", "/run/hosts", "/etc/hosts");
  }
}

it.each([
  ["on the local network", [], async () => {}],
  ["by name if multicast is unavailable", ["mdns: false"], name],
])(
  "hosts that all have new addresses find each other %s, without restarting the guest",
  async (_title, more, prepare) => {
    const config = ["listen: [/ip4/0.0.0.0/tcp/7946]", ...more];
    await using fleet = await Fleet.start({ guests: [{ name: "web1" }], config });
    await fleet.calm(["web1"], 60_000);
    await prepare(fleet);
    // Change all addresses concurrently. A host that changed one lease period before the others would be fenced by them.
    await Promise.all(
      fleet.hosts.map(({ libvirtd, address }, index) => {
        const add = `ip addr replace ${moved(index)}/24 dev eth0`;
        return libvirtd.run("sh", "-ec", `${add}; ip addr del ${address}/24 dev eth0; ${add}`);
      }),
    );
    const names = fleet.hosts.map((host) => host.name);
    const areConnected = async () => {
      const sockets = await Promise.all(
        fleet.hosts.map(({ libvirtd }) => libvirtd.run("ss", "-Htn", "state", "established")),
      );
      return sockets.every(({ stdout }) => names.every((_, index) => stdout.includes(`${moved(index)}:`)));
    };
    await fleet.until("all hosts are connected at their new addresses", areConnected, {
      withinMs: 150_000,
      everyMs: 500,
    });
    const areReady = async () => (await Promise.all(fleet.hosts.map((host) => host.isReady(names)))).every(Boolean);
    await fleet.until("each host reaches all others", areReady, { withinMs: 90_000 });
    const record = await fleet.settled(["web1"], { withinMs: 60_000 });
    expect(record.processes.filter(({ guest }) => guest === "web1")).toHaveLength(1);
  },
);
