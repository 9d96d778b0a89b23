/** Two hosts and a witness with the package and its units. Each test continues from the previous one's state. */
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { MachineRoom } from "../../support/transcript/machine-room.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 900_000 });

const machines = new MachineRoom();
const names = ["h1", "h2", "nas"];
const soon = { timeout: 120_000, interval: 1_000 };
const on = (name: string, line: string) => machines.host(name).must(line).trim();
const succeeds = (name: string, line: string) => vi.waitFor(() => on(name, line), soon);
/** Makes the unit's agent fail at its start for as long as the file exists. */
const broken = "/run/agent-broken";
const dropIn = `[Service]\nExecStartPre=/bin/sh -c "[ ! -e ${broken} ] || { sleep 1; exit 1; }"`;
const crash = (name: string) => on(name, `touch ${broken}; kill -KILL $(systemctl show -P MainPID berth-agent)`);
const graceSeconds = 10;
const misspelled = "/etc/berth/conf.d/misspelled.yaml";
const history = () =>
  on("h1", "virsh domid web1; virsh domstate web1; journalctl -u berth-dead-man | grep -c DEADLINE_PASSED || true");

async function repair(name: string): Promise<void> {
  on(name, `rm ${broken}`);
  await succeeds(name, "systemctl is-active berth-agent");
}

/** Waits until the lease of h1 has been extended to this far ahead. @default three times its length */
async function leaseIsExtended(byMs = 12_000): Promise<void> {
  const untilMs = Number.parseFloat(on("h1", "cat /proc/uptime")) * 1_000 + byMs;
  const deadlineMs = () => Number(/"bootMs":(\d+)/.exec(on("h1", "cat /run/berth/dead-man-lease"))?.[1]);
  await expect.poll(deadlineMs, { ...soon, timeout: byMs + 30_000 }).toBeGreaterThan(untilMs);
}

beforeAll(async () => {
  await machines.open(names);
  const folder = "/etc/systemd/system/berth-agent.service.d";
  for (const name of names)
    on(name, `mkdir -p ${folder}; echo '${dropIn}' > ${folder}/broken.conf; dpkg -i /share/*.deb`);
  for (const name of names) on(name, `echo 'restart_grace: ${graceSeconds}' > /etc/berth/conf.d/grace.yaml`);
  machines.startGuest("h1", "web1");
  on("h1", "berth import --all --host any > /root/site.cf; berth fleet init --profile lan --tokens 2 > /share/tokens");
  on("h2", "BERTH_TOKEN=$(sed -n 1p /share/tokens) berth fleet join");
  on("nas", "BERTH_TOKEN=$(sed -n 2p /share/tokens) berth witness");
  await succeeds("h1", "[ $(berth fleet members | grep -cw yes) = 3 ]");
  on("h1", "berth policy push /root/site.cf --wait");
  await succeeds("h1", `grep -q '"owned":true' /run/berth/dead-man-feed`);
  await succeeds("h2", "berth get guests | grep -qE ' h1 +running +create +h1'");
});

afterAll(() => machines.close());

it("keeps a guest running through crash loops of all agents, and reports the agent that returns last", async () => {
  const before = history();
  // Without h2, the quorum needs the witness's standby.
  on("h2", "kill -STOP $(systemctl show -P MainPID berth-agent)");
  for (const name of ["h1", "nas"]) crash(name);
  await leaseIsExtended();
  crash("h2");
  await leaseIsExtended();
  for (const name of ["nas", "h2"]) await repair(name);
  await succeeds("h2", "berth status -o json | grep -q AGENT_DOWN");
  await leaseIsExtended();
  await repair("h1");
  await succeeds("h1", "journalctl -u berth-dead-man | grep -q 'STANDBY_ENDS.*the agent is back'");
  expect(history()).toBe(before);
});

it.each(["berth-agent", "berth-agent berth-dead-man"])(
  "keeps a guest running beyond restart_grace while all agents fail after a restart of %s",
  async (units) => {
    const before = history();
    for (const name of names)
      on(name, `echo 'restart_graze: 1' > ${misspelled}; systemctl restart --no-block ${units}`);
    await leaseIsExtended(graceSeconds * 1_000 + 20_000);
    for (const name of names) expect(machines.host(name).run("berth status").output).not.toContain("web1");
    for (const name of names) on(name, `rm ${misspelled}`);
    for (const name of names) await succeeds(name, "systemctl is-active berth-agent");
    await succeeds("h2", "berth get guests | grep -qE ' h1 +running +create +h1'");
    expect(history()).toBe(before);
  },
);

it("keeps a guest running if the agent is stopped, and then fails to start within restart_grace", async () => {
  const before = history();
  on("h1", `systemctl stop berth-agent; touch ${broken}; systemctl start --no-block berth-agent`);
  await leaseIsExtended(graceSeconds * 1_000 + 12_000);
  await repair("h1");
  expect(history()).toBe(before);
});

it("fails the guest over when the unit is stopped during a crash loop", async () => {
  crash("h1");
  await leaseIsExtended();
  on("h1", "systemctl stop berth-agent");
  await succeeds("h2", "virsh domstate web1 | grep -q running");
  expect(machines.host("h1").run("virsh domstate web1").output).not.toContain("running");
});

it("fails the guest over after restart_grace when a healthy agent is stopped", async () => {
  on("h1", `rm ${broken}; systemctl start berth-agent`);
  await succeeds(
    "h1",
    "! virsh domid web1 | grep -q '[0-9]' && berth get guests | grep -qE ' h2 +running +create +h2'",
  );
  on("h2", "systemctl stop berth-agent");
  await succeeds("h1", "virsh domstate web1 | grep -q running");
  expect(machines.host("h2").run("virsh domstate web1").output).not.toContain("running");
  await succeeds("h2", "journalctl -u berth-dead-man | grep -q 'STANDBY_ENDS.*was stopped'");
});
