/** Two hosts, each behind its own nftables rules, firewalld or ufw. The tests depend on their order. */
import { execFile, execFileSync } from "node:child_process";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { unmet } from "../../repo/setup/prerequisites.ts";
import { buildDebianPackage } from "../../support/debian-package.ts";
import { firewallPackages } from "../../support/host-packages.ts";
import { SystemdHost } from "../../support/systemd-host.ts";
import { suiteDirectory } from "../../support/test-directory.ts";

vi.setConfig({ testTimeout: 240_000, hookTimeout: 600_000 });

const soon = { timeout: 60_000, interval: 1_000 };
const share = suiteDirectory();
let h1: SystemdHost;
let h2: SystemdHost;

beforeAll(async () => {
  buildDebianPackage(share);
  cpSync(firewallPackages, join(share, "firewalls"), { recursive: true });
  [h1, h2] = await Promise.all([SystemdHost.boot(share), SystemdHost.boot(share)]);
  const wire = `ip link add wire type veth peer name wire netns ${h2.pid}`;
  execFileSync("nsenter", ["--target", String(h1.pid), "--net", ...wire.split(" ")]);
  for (const [index, host] of [h1, h2].entries())
    host.must(`set -e; hostname h${index + 1}; ip addr add 192.0.2.${index + 1}/24 dev wire; ip link set wire up
      rm -f /var/lib/man-db/auto-update; dpkg -i /share/berth_*.deb`);
  h1.must("berth fleet init --profile lan");
  await vi.waitUntil(() => h1.run("berth get hosts").status === 0, soon);
  h1.must("berth token create --ttl 1h > /share/token");
});

afterAll(async () => {
  for (const host of [h1, h2]) await host?.[Symbol.asyncDispose]();
});

/** Installs nftables rules until the result is disposed of. Established TCP connections pass, as in real firewalls. */
function filter(host: SystemdHost, ...rules: readonly string[]): Disposable {
  const chain = ["type filter hook input priority 0", "tcp flags & (syn | ack) != syn accept", ...rules].join("; ");
  host.must(`nft 'table inet wall { chain in { ${chain}; }; }'`);
  return { [Symbol.dispose]: () => void host.must("nft delete table inet wall") };
}

const outputOf = (host: SystemdHost, command: string) => host.run(`berth ${command}`).output.replaceAll(/\s+/g, " ");
const prohibited = "reject with icmpx admin-prohibited";

function doctor(host: SystemdHost, part: string): string {
  const { items } = JSON.parse(host.run("berth doctor -o json").output) as { items: Record<string, string>[] };
  return items.flatMap((item) => (item.part === part ? `${item.health}: ${item.text}; ${item.remedy}` : [])).join("\n");
}

async function enableWithAnsible(host: SystemdHost, firewall: string): Promise<string> {
  const role = fileURLToPath(new URL("../../../deploy/ansible/roles/berth", import.meta.url));
  cpSync(role, join(share, "roles/berth"), { recursive: true });
  const tasks = [{ import_role: { name: "berth", tasks_from: firewall } }];
  writeFileSync(join(share, "play.yml"), JSON.stringify([{ hosts: "localhost", gather_facts: false, tasks }]));
  const play = [
    "env",
    "HOME=/root",
    "LC_ALL=C.UTF-8",
    "sh",
    "-c",
    "ansible-playbook /share/play.yml < /dev/null 2>&1 | cat",
  ];
  return (await promisify(execFile)("nsenter", ["--target", String(host.pid), "--all", ...play])).stdout;
}

it.each([
  [`tcp dport 7946-7949 ${prohibited}`, /a firewall blocks port 7947\/tcp \(join\) of 192.0.2.1.*ufw allow berth/],
  ["tcp dport 7947 drop", /a firewall blocks port 7947\/tcp .* dropped.*--add-service=berth/],
  ["tcp dport 7946-7949 drop", /the host or its network is down, or a firewall drops/],
  ["tcp dport 7947 reject with tcp reset", /: no token is open there, or a firewall rejects/],
])("a join that is blocked by `%s` reports the likely cause", (rule, expected) => {
  using _firewall = filter(h1, rule);
  const { status, output } = h2.run("berth fleet join - --wait 1s < /share/token");
  expect(output).toMatch(expected);
  expect(status).toBe(1);
});

it("a join reports a host that is down, and succeeds once it is back", async () => {
  h1.must("ip link set wire arp off");
  h2.must("ip neigh flush all");
  h2.start("berth fleet join - --wait 3m < /share/token > /share/join.log 2>&1");
  await expect.poll(() => h2.run("cat /share/join.log").output, soon).toMatch(/the host is down or disconnected\n/);
  h1.must("ip link set wire arp on");
  await expect.poll(() => doctor(h2, "port"), soon).toMatch(/^ok: reachable from h1/);
});

it("doctor verifies the hook and the migration socket, and leaves nothing behind", () => {
  expect(doctor(h1, "hook")).toMatch(/^ok: libvirt runs/);
  expect(doctor(h1, "migration")).toMatch(/^ok: .* the agent can connect/);
  expect(h1.must("virsh -q list --all; ls /run/libvirt/berth; berth events")).not.toContain("berth-doctor");
});

it("doctor finds a hook that libvirt has not loaded, a Node that cannot start, and an unusable socket directory", () => {
  const hook = "/etc/libvirt/hooks/qemu.d/50-berth";
  h2.must(`chmod -x ${hook} && systemctl restart libvirtd && virsh list && chmod +x ${hook}`);
  expect(doctor(h2, "hook")).toMatch(/^error: .* started a domain that the hook refuses/);
  h2.must(
    `systemctl restart libvirtd && sed -i.good 's|/usr/lib/berth/current|/nowhere|' ${hook} && mv ${hook}.good /root`,
  );
  expect(doctor(h2, "hook")).toMatch(/^error: .*nowhere/);
  h2.must(`mv /root/50-berth.good ${hook}`);
  h2.must("mount -t tmpfs -o nr_inodes=1 tmpfs /run/libvirt/berth");
  expect(doctor(h2, "migration")).toMatch(/^warning: live migration would fail: QEMU cannot create its socket/);
  h2.must("umount /run/libvirt/berth");
});

it.each([prohibited, "reject with tcp reset", "drop"])(
  "`%s` in one direction is reported as a firewall",
  async (verdict) => {
    using _firewall = filter(h2, `tcp dport { 7946, 7949 } ${verdict}`);
    const found = doctor(h2, "port");
    expect(found).toMatch(/^error: from h1: a firewall blocks port 7946\/tcp \(peers\) of h2.*ufw allow berth/m);
    expect(found).toMatch(/^warning: from h1: a firewall blocks port 7949\/tcp \(migration\) of h2/m);
    const how = verdict === "drop" ? "dropped" : verdict === prohibited ? "rejected" : "refused";
    const line = new RegExp(`a firewall blocks port 7946/tcp \\(peers\\) of h2: \\w+ are ${how}.*ufw allow berth`);
    await expect.poll(() => outputOf(h1, "status"), soon).toMatch(line);
  },
);

it("probes are not logged as failed connections", () => {
  expect(h1.must("journalctl -u berth-agent; berth events")).not.toMatch(/a connection was refused/);
});

it("a blocked lease port is reported", async () => {
  using _firewall = filter(h1, "udp dport 7946 drop");
  await expect
    .poll(() => outputOf(h2, "status"), soon)
    .toMatch(/7946\/udp \(lease\) of h1 .*firewall.*ufw allow berth/);
  expect(doctor(h1, "port")).toMatch(/^warning: from h2: port 7946\/udp/);
});

it("a stopped agent is not reported as a definite firewall block", async () => {
  h2.must("systemctl stop berth-agent.path berth-agent");
  await expect.poll(() => outputOf(h1, "status"), soon).toMatch(/its agent is not running, or a firewall/);
  expect(outputOf(h1, "status")).not.toContain("firewall blocks");
  h2.must("systemctl start berth-agent");
});

it("ufw admits Berth once its profile is allowed", async () => {
  h2.must("dpkg -i /share/firewalls/ufw_*.deb && ufw logging off && ufw --force enable");
  await expect.poll(() => doctor(h2, "port"), soon).toMatch(/firewall blocks port 7946\/tcp .* dropped/);
  h2.must("ufw allow berth");
  await expect.poll(() => doctor(h2, "port"), soon).toMatch(/^ok: reachable from h1/);
  expect(h2.must("iptables -S ufw-user-input")).not.toContain("7948");
  expect(h2.must("ufw allow berth-status; iptables -S ufw-user-input")).toContain("7948");
  expect(h2.must("/usr/lib/berth/current/deploy/set-up.sh; ufw disable")).not.toContain("wrote");
});

it("firewalld admits Berth once its service is added", async () => {
  h2.must("dpkg -i /share/firewalls/*.deb && systemctl start dbus firewalld");
  await expect.poll(() => doctor(h2, "port"), soon).toMatch(/firewall blocks port 7946\/tcp .* rejected/);
  h2.must("firewall-cmd --permanent --add-service=berth && firewall-cmd --reload");
  await expect.poll(() => doctor(h2, "port"), soon).toMatch(/^ok: reachable from h1/);
  expect(h2.must("firewall-cmd --info-service=berth-status")).toContain("7948/tcp");
});

it.for([
  ["ufw", "ufw delete allow berth", "ufw show added"],
  [
    "firewalld",
    "firewall-cmd --permanent --remove-service=berth && firewall-cmd --reload",
    "firewall-cmd --list-services",
  ],
] as const)("the Ansible role opens the ports in %s, and is idempotent", async ([firewall, close, list], { skip }) => {
  const missing = unmet(["ansible"]);
  skip(missing !== undefined, missing);
  h2.must(close);
  expect(await enableWithAnsible(h2, firewall)).toMatch(/changed=[12] .*failed=0/);
  expect(h2.must(list)).toMatch(/berth(?!-)/);
  expect(await enableWithAnsible(h2, firewall)).toMatch(/changed=0 .*failed=0/);
});

it("removal keeps a service that firewalld still needs", () => {
  expect(h2.must("dpkg -r berth")).toMatch(/kept \S+berth.xml.*removed \S+berth-status.xml.*ufw still admits/s);
  h2.must("firewall-cmd --check-config && firewall-cmd --reload && test ! -e /etc/ufw/applications.d/berth");
});
