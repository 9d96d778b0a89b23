import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { type Machine, quote } from "./lab/machine.ts";
import { serviceScript } from "./lab/unit.ts";
import type { Reply, Request } from "./lvm-host.ts";

export async function startLvmHost(machine: Machine): Promise<void> {
  const unit = readFileSync(join(import.meta.dirname, "../../deploy/systemd/berth-agent.service"), "utf8");
  // PrivateTmp is off because the script runs from the checkout, which may be under /tmp.
  const start = `PrivateTmp=no\nExecStart=node ${join(import.meta.dirname, "lvm-host.ts")}`;
  await machine.writeFile("/run/lvm-host.sh", serviceScript([unit, start].join("\n")));
  await machine.run(`
    mkdir -p /run/lvm
    setsid bash /run/lvm-host.sh >/run/lvm-host.log 2>&1 &
    until [ -S /run/berth/calls ]; do if grep -A 20 Error /run/lvm-host.log; then exit 1; fi; sleep 0.5; done`);
}

export async function send(machine: Machine, request: Request): Promise<Reply> {
  return JSON.parse(await machine.run(`echo ${quote(JSON.stringify(request))} | socat -t 100 - UNIX:/run/berth/calls`));
}

/** Makes one storage call for one path. Resolves with null if the call returns nothing. */
export async function call(machine: Machine, name: Request["call"], path: string, more: Partial<Request> = {}) {
  return (await send(machine, { call: name, paths: [path], ...more })).results[0];
}

export const failure = (message: RegExp) => ({ error: expect.stringMatching(message) });
