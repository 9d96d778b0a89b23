/** Tests role changes without agents. The fence-peer handler is a stub whose exit code the test sets. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { parseDrbdConfig } from "../../packages/storage/src/drbd/config.ts";
import { DrbdReplica } from "../../packages/storage/src/drbd/replica.ts";
import { unsafeSettings, unwiseSettings, usesQuorum } from "../../packages/storage/src/drbd/settings.ts";
import { summarize } from "../../packages/storage/src/drbd/status.ts";
import { drbdPort } from "./lab/drbd.ts";
import { Lab } from "./lab/lab.ts";
import { type Machine, quote } from "./lab/machine.ts";
import { call, startLvmHost } from "./lvm-calls.ts";

const resourceFile = `resource r0 {
  volume 0 { device minor 0; disk /dev/ubda; meta-disk internal; }
  volume 1 { device minor 1; disk /dev/ubdb; meta-disk internal; }
  net { protocol C; ping-int 3; ping-timeout 20; timeout 25; connect-int 3; }
  disk { fencing resource-and-stonith; }
  handlers { fence-peer "/etc/drbd-fence-peer"; }
  on h1 { address 10.78.0.1:${drbdPort()}; }
  on h2 { address 10.78.0.2:${drbdPort()}; }
}`;

interface Node {
  readonly machine: Machine;
  readonly replica: DrbdReplica;
  /** The same replica without `/proc/drbd`, so that its state is read as for DRBD 9. */
  readonly withoutProc: DrbdReplica;
}

let lab: Lab;
let h1: Node;
let h2: Node;

async function startNode(name: "h1" | "h2"): Promise<Node> {
  const machine = await lab.boot(name, { disksMiB: [16, 16] });
  await machine.writeFile("/etc/drbd.conf", `global { usage-count no; }\n${resourceFile}\n`);
  await machine.writeFile("/etc/drbd-fence-peer", "#!/bin/sh\necho >>/run/calls; exit $(cat /run/answer)\n");
  await machine.run(
    "chmod +x /etc/drbd-fence-peer; mkdir -p /var/lib/drbd; modprobe drbd; drbdadm create-md r0; drbdadm up r0",
  );
  const [resource] = parseDrbdConfig(await machine.run("drbdadm dump-xml all"), name);
  if (typeof resource !== "object") throw new Error("the configuration has no resource");
  const run = (command: readonly string[]) => machine.run(command.map(quote).join(" "));
  const read = async (path: string) => (path === "/proc/drbd" ? machine.run(`cat ${path}`) : undefined);
  return {
    machine,
    replica: new DrbdReplica(resource, run, read),
    withoutProc: new DrbdReplica(resource, run, () => undefined),
  };
}

const start = ({ replica }: Node, formerOwners: readonly string[] = [], requireClaim = () => {}) =>
  replica.promoteForStart({ formerOwners, requireClaim });
const stateOf = async ({ replica }: Pick<Node, "replica">) => {
  const status = await replica.status();
  return `${status.role}/${status.peerRole}: ${summarize(status)}`;
};
const setHandlerExit = ({ machine }: Node, exitCode: 1 | 4) =>
  machine.run(`echo ${exitCode} >/run/answer; : >/run/calls`);
const write = ({ machine }: Node, text: string) =>
  machine.run(`echo ${text} | dd of=/dev/drbd1 bs=512 conv=sync,fsync`);
const backingText = ({ machine }: Node) => machine.run("dd if=/dev/ubdb bs=512 count=1 iflag=direct | head -n 1");
const allowsTwoPrimaries = async ({ machine }: Node) => /allow-two-prim/.test(await machine.run("drbdsetup show r0"));

/** Calls `rejoin` on both nodes, as their agents would, until the replicas are in sync. */
async function rejoin(stale?: Node): Promise<void> {
  const step = async () => {
    for (const node of [h1, h2]) await node.replica.rejoin(node === stale);
    return (await Promise.all([h1, h2].map(stateOf))).map((state) => state.split(": ")[1]);
  };
  await expect.poll(step, { timeout: 60_000, interval: 1_000 }).toEqual(Array(2).fill("Connected, UpToDate/UpToDate"));
}

describe("a DRBD resource with two volumes", () => {
  beforeAll(async () => {
    lab = await Lab.start();
    [h1, h2] = await Promise.all([startNode("h1"), startNode("h2")]);
    await h1.machine.run("drbdadm wait-connect r0");
    await expect(start(h1)).rejects.toThrow(/no up-to-date data .*Inconsistent/);
    await h1.machine.run("for volume in 0 1; do drbdadm new-current-uuid --clear-bitmap r0/$volume; done");
  });
  afterAll(() => lab[Symbol.asyncDispose]());
  beforeEach(async () => {
    await lab.heal();
    for (const node of [h1, h2]) await Promise.all([node.replica.demote(), setHandlerExit(node, 1)]);
    await rejoin();
  });

  it("is checked against its running settings", async () => {
    const { replica, machine } = h1;
    const check = async () => {
      const running = await replica.runningOptions();
      return [...unsafeSettings(replica.resource, running), ...unwiseSettings(replica.resource, running)];
    };
    expect(await check()).toEqual([]);
    await machine.run("drbdadm disk-options --fencing=dont-care --disk-flushes=no r0/1");
    expect(await check()).toEqual([expect.stringContaining("fencing"), expect.stringContaining("disk-flushes no")]);
    await machine.run("drbdadm adjust r0");
  });

  it("has two primaries only during a migration", async () => {
    await start(h1);
    await h2.replica.promoteForMigration();
    expect(await stateOf(h2)).toMatch(/^Primary\/Primary/);
    await h1.replica.demote();
    await expect.poll(() => Promise.all([h1, h2].map(allowsTwoPrimaries))).toEqual([false, false]);
    await h2.machine.run("drbdadm net-options --allow-two-primaries=yes r0");
    await expect(start(h1)).rejects.toThrow("still primary on h2");
    await h1.replica.demote();
  });

  it("cuts a former owner off even if somebody else has promoted this replica", async () => {
    await start(h1);
    await h2.replica.promoteForMigration();
    await setHandlerExit(h2, 4);
    await start(h2, ["h1"]);
    expect(await stateOf(h2)).toBe("Primary/Unknown: StandAlone, UpToDate/Outdated");
    await h1.replica.demote();
    await rejoin(h1);
  });

  it("stays known while its address is missing or a configuration file is broken", async () => {
    const { machine } = h2;
    await startLvmHost(machine);
    await machine.run("cp /etc/drbd.conf /run; sed -i s/10.78/10.79/ /etc/drbd.conf");
    const known = { store: "DRBD resource r0 of h1 and h2" };
    expect(await call(machine, "inspect", "/dev/drbd0")).toMatchObject(known);
    await machine.run("echo resource >>/etc/drbd.conf");
    expect(await call(machine, "inspect", "/dev/drbd0")).toMatchObject(known);
    await machine.run("cp /run/drbd.conf /etc");
  });

  it("recovers from a link failure between two primaries", async () => {
    await start(h1);
    await setHandlerExit(h1, 4);
    await h2.replica.promoteForMigration();
    await lab.cut("h1", "h2");
    await write(h1, "source");
    await expect.poll(() => stateOf(h2)).toContain("I/O suspended");
    await expect
      .poll(() => stateOf({ replica: h2.withoutProc }))
      .toBe("Primary/Unknown: Connecting, UpToDate/DUnknown, I/O suspended");
    await h2.replica.demote();
    await expect(h2.replica.promoteForMigration()).rejects.toThrow("two connected, up-to-date replicas");
    await lab.heal();
    await rejoin(h2);
    expect(await backingText(h2)).toBe("source");
    expect(await Promise.all([h1, h2].map(allowsTwoPrimaries))).toEqual([false, false]);
  });

  it("is taken from a former owner only with the claim, and only a replica marked stale is discarded", async () => {
    await start(h1);
    await setHandlerExit(h2, 4);
    const refuse = () => {
      throw new Error("no claim");
    };
    await expect(start(h2, ["h1"], refuse)).rejects.toThrow("no claim");
    expect(await stateOf(h1)).toBe("Primary/Secondary: Connected, UpToDate/UpToDate");

    await start(h2, ["h1"]);
    await write(h2, "new");
    await expect.poll(() => stateOf(h1)).toContain("I/O suspended");
    await h1.machine.run(`
      echo old | dd of=/dev/drbd1 bs=512 conv=sync oflag=direct &
      until [ "$(cut -d ' ' -f 3 /proc/$!/stat)" = D ] && ls -l /proc/$!/fd | grep -q drbd1; do sleep 0.1; done
      kill -9 $!`);
    await h1.replica.rejoin(false);
    expect(await stateOf(h1)).toMatch(/^Secondary(?!.*suspended)/);
    await h2.replica.rejoin(false);
    await expect.poll(() => h1.machine.run("dmesg")).toContain("Split-Brain detected but unresolved");
    expect(await backingText(h1)).toBe("old");
    await rejoin(h1);
    expect(await backingText(h1)).toBe("new");
  });

  it("calls the fence-peer handler again when a primary without its peer is promoted", async () => {
    await start(h1);
    await lab.cut("h1", "h2");
    await expect.poll(() => h1.machine.run("wc -l </run/calls")).toBe("1");
    await h1.machine.run("drbdadm resume-io r0");
    await expect(start(h1)).rejects.toThrow(/drbdadm.*primary/);
    expect(await stateOf(h1)).toMatch(/^Secondary/);
    await setHandlerExit(h1, 4);
    await start(h1);
    expect(await stateOf(h1)).toMatch(/^Primary.*UpToDate\/Outdated$/);
  });

  it("is not promoted while it is outdated", async () => {
    await start(h1);
    await setHandlerExit(h2, 4);
    await h2.machine.run("drbdadm disconnect r0");
    await expect(start(h2, ["h1"])).rejects.toThrow(/no up-to-date data .*Outdated/);
  });

  it("can be recovered with the commands in the manual", async () => {
    const page = readFileSync(join(import.meta.dirname, "../../docs/drbd.md"), "utf8");
    const commands = (topic: string) => {
      const item = page.split(/\n[-#]+ /).find((text) => text.includes(topic)) ?? "";
      return [...item.matchAll(/`(drbdadm [^`]+)`/g)].map(([, line]) => line?.replaceAll(" db", " r0")).join("\n");
    };
    await start(h1);
    await write(h1, "kept");
    await h2.machine.run(
      "drbdadm detach r0; for disk in a b; do dd if=/dev/zero of=/dev/ubd$disk bs=1M count=16 oflag=direct; done",
    );
    await h2.machine.run(commands("disk was replaced"));
    await rejoin();
    expect(await backingText(h2)).toBe("kept");

    await h2.machine.run("drbdadm disconnect r0");
    await write(h1, "lost");
    await h2.machine.run(commands("gone for good"));
    await start(h2);
    await h1.replica.demote();
    await h1.machine.run(commands("Split-Brain"));
    await rejoin();
    expect(await backingText(h1)).toBe("kept");
  });
});

it("the drbdadm of DRBD 9 accepts the manual's resource files, and Berth reads what it prints", async () => {
  await using own = await Lab.start();
  const machine = await own.boot("h1");
  const page = readFileSync(join(import.meta.dirname, "../../docs/drbd.md"), "utf8");
  const read = async (text = "") => {
    await machine.writeFile("/etc/drbd.conf", `global { usage-count no; }\n${text}`);
    const [resource] = parseDrbdConfig(
      await machine.run("DRBD_DRIVER_VERSION_OVERRIDE=9.2.0 drbdadm --dry-run dump-xml all"),
      "h1",
    );
    if (typeof resource !== "object") throw new Error("the configuration has no resource");
    return resource;
  };
  const [, pairFile, quorumFile] = page.match(/^resource db .*?^}/gms) ?? [];
  const [pair, three] = [await read(pairFile), await read(quorumFile)];
  expect([...unsafeSettings(pair, new Map()), ...unwiseSettings(pair, new Map())]).toEqual([]);
  expect(three).toMatchObject({ peers: ["h2", "h3"], replicas: ["h1", "h2"], volumes: new Map([[0, 0]]) });
  expect(usesQuorum(three, new Map([["quorum", [three.options.get("quorum") ?? ""]]]))).toBe(true);
});
