import { afterAll, beforeAll, expect, vi } from "vitest";
import { MachineRoom } from "../support/transcript/machine-room.ts";
import { replayPage } from "../support/transcript/replay.ts";
import { bootstrapShop, shortenShutdowns } from "./shop.ts";

const machines = new MachineRoom();
const hosts = ["h1", "h2"];
const everyMachine = [...hosts, "nas"];
const on = (host: string, script: string) => machines.host(host).must(`set -e; export USER=root; ${script}`);
const soon = (host: string, script: string) => vi.waitFor(() => on(host, script), { timeout: 90_000, interval: 500 });

beforeAll(async () => {
  await bootstrapShop(machines);
  shortenShutdowns(machines);
  for (const host of hosts) on(host, "mv /etc/berth/conf.d/test.yaml /etc/berth/conf.d/site.yaml");
  for (const host of hosts) on(host, "systemctl restart berth-agent");
}, 600_000);
afterAll(() => machines.close());

/** The machines have no SSH server, so the command after `ssh USER@HOST` runs there through `su`. */
function run(host: string, command: string) {
  const [, user, remote, rest] = /^ssh (\w+)@(\w+) (.*)$/.exec(command) ?? [];
  return remote === undefined ? machines.run(host, command) : machines.run(remote, `su ${user} -c '${rest}'`);
}

const meanwhile = {
  "anna has an account on h2": () => on("h2", "useradd anna"),
  "the hosts have a sendmail": () => {
    const install = String.raw`rm -f /usr/sbin/sendmail; printf '#!/bin/sh\ncat > /dev/null\n' > /usr/sbin/sendmail`;
    for (const host of everyMachine) on(host, `${install}; chmod +x /usr/sbin/sendmail`);
  },
  "the machines power off, and are switched on again": async () => {
    await expect
      .poll(() => everyMachine.filter((name) => !machines.host(name).isOff), { timeout: 120_000 })
      .toEqual([]);
    for (const name of everyMachine) await machines.powerCut(name);
    await Promise.all(everyMachine.map((name) => machines.powerOn(name)));
    for (const name of hosts) on(name, "mount --bind /share/stick /media/stick");
  },
  "h3 is prepared": () => machines.replace("h3"),
  "h3 is reinstalled": () => machines.replace("h3"),
  "only h1 is left": async () => {
    await soon("h1", "berth drain h2 --wait");
    for (const host of ["h2", "nas"]) await soon("h1", `berth fleet role ${host} member`);
    for (const host of ["h2", "nas"]) await soon("h1", `berth fleet remove ${host} --yes`);
  },
};

// Each page continues with the fleet in the state that the previous page left.
for (const page of ["access", "notifications", "power", "membership"])
  replayPage(`docs/${page}.md`, { run, meanwhile });
