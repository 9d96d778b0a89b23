/** Two equal fleets that get each command at the same time. One runs the latest release, and the other this code. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import type { Fleet } from "../../support/fleet/fleet.ts";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { launcher, launcherIn } from "../../support/launcher.ts";
import { latestCheckout } from "../../support/released-checkout.ts";
import { diskSite, diskXml, soon } from "../disks/site.ts";
import { acceptedDifferences } from "./accepted-differences.ts";
import { asScripted, isRepeatable } from "./commands.ts";
import { compare, type Outcome } from "./comparison.ts";
import { awaitState, listDomains } from "./guest-states.ts";
import { Ledger } from "./ledger.ts";
import { type Condition, type Step, smallGuest } from "./steps.ts";
import { listStorage } from "./storage-listing.ts";

/** How long one fleet may lag behind the other. Some reports are renewed only by the next convergence run. */
const lagMs = 45_000;

interface Side {
  readonly fleet: () => Fleet;
  readonly launcher: string;
}

/** Runs the guest `db` on h1 of both fleets. @param format of its disk, which decides the kind of its snapshots */
export function sitePair(format: "qcow2" | "raw") {
  const cdrom = `<disk type='file' device='cdrom'><driver type='raw'/><source file='${nasPath}/tools.iso'/><target dev='hdc'/><readonly/></disk>`;
  const edit = (xml: string) => xml.replace("</devices>", "<serial type='pty'/>$&");
  const guests = [{ name: "db", devices: diskXml(`db.${format}`) + cdrom, edit }];
  const script = `mkdir tank; truncate -s 1M tools.iso
    qemu-img create -f ${format} db.${format} 4M; qemu-io -f ${format} -c 'write -P 1 0 2M' db.${format}
    for file in lent-db.qcow2 lent-web.qcow2; do qemu-img create -f qcow2 $file 1M; qemu-io -c 'write -P 7 0 1M' $file; done`;
  const config = ["guest_defaults: { on_isolated: run_if_pinned }"];
  const site = (more = {}) => diskSite(2, guests, script, {}, { config, ...more });
  // Release 0.4.0 sometimes reports a share as lost after its hook has protected a disk's owner. Root needs no protection.
  const qemuSettings = ['user = "root"', 'group = "root"'];
  const released = { ...site({ checkout: latestCheckout, qemuSettings }), launcher: launcherIn(latestCheckout) };
  const current = { ...site(), launcher };
  const both = <T>(action: (side: typeof current) => Promise<T>) => Promise.all([action(released), action(current)]);
  const ledger = new Ledger(acceptedDifferences);

  async function runStep(guest: string, condition: Condition, step: Step) {
    const { command, before, exit = 0, leaves = condition } = step;
    const title = `${guest}, ${condition}: berth ${command}`;
    if (before !== undefined) await both((side) => side.sh(`${prologue(side, guest)}; ${before}`));
    const type = () => both((side) => typeOn(side, guest, command));
    let results = await type();
    await both(({ fleet }) => awaitState(fleet(), guest, leaves, `${title}\n${JSON.stringify(results)}`));
    for (const endMs = performance.now() + lagMs; ; await delay(500)) {
      const states = await both(({ fleet }) => observe(fleet()));
      const outcomes = [
        { ...results[0], ...states[0] },
        { ...results[1], ...states[1] },
      ] as const;
      const differences = compare(...outcomes);
      const problems = ledger.problems(condition, command, differences);
      if (results[1].exit !== exit)
        problems.push(`this code exits with ${results[1].exit}, and the step states ${exit}`);
      const mayPass = isRepeatable(command) || !problems.some((text) => /^(exit|json|this code)/.test(text));
      if (problems.length === 0 || !mayPass || performance.now() > endMs) {
        ledger.advance(differences);
        appendFileSync(
          join(current.fleet().folder, "outcomes.jsonl"),
          `${JSON.stringify({ title, outcomes, problems })}\n`,
        );
        if (problems.length === 0) return;
        const details = [released, current].map(({ fleet }, index) => results[index]?.stderr + fleet().keepLogs());
        expect.soft(problems, `${title}\nThe release: ${details[0]}\nThis code: ${details[1]}\n`).toEqual([]);
        return;
      }
      if (isRepeatable(command)) results = await type();
    }
  }

  async function run(guest: string, condition: Condition, steps: readonly (Step | string)[]) {
    for (const step of steps) await runStep(guest, condition, typeof step === "string" ? { command: step } : step);
  }

  // The two fleets start at the same time.
  vi.setConfig({ testTimeout: 900_000, sequence: { hooks: "parallel" } });
  test("a fleet gets its policy and a pool as in the latest release", async () => {
    await both(async ({ on, fleet }) => {
      for (const host of fleet().hosts) {
        await on(host.name).sh("ip link add br0 up type bridge");
        await vi.waitUntil(() => host.isReady(["h1", "h2"]), soon);
      }
    });
    // The cordon makes both fleets start their guests on h1.
    await run("db", "running", [
      "policy push /etc/berth/policy --wait",
      "pool add tank dir:$PWD/tank",
      "cordon h2 --anyway",
    ]);
  });
  return { run, both, current };
}

async function observe(fleet: Fleet): Promise<Pick<Outcome, "files" | "domains">> {
  return { files: await listStorage(fleet), domains: listDomains(fleet) };
}

function prologue({ launcher }: Side, guest: string): string {
  return `cd ${nasPath}; g=${guest}; small="${smallGuest}"
    export VISUAL="sed -i 1i#edited"; berth() { "${launcher}" "$@" < /dev/null; }`;
}

async function typeOn(side: Side, guest: string, command: string) {
  const script = `${prologue(side, guest)}; berth ${asScripted(command)}`;
  const {
    code = 0,
    stdout,
    stderr,
  }: { code?: number; stdout: string; stderr: string } = await side
    .fleet()
    .host("h1")
    .libvirtd.run("sh", "-c", script)
    .catch((failure) => failure);
  return { exit: code, json: parsed(stdout), stderr };
}

function parsed(stdout: string): unknown {
  try {
    return JSON.parse(stdout);
  } catch {
    return undefined;
  }
}
