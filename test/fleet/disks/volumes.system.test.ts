import { execFileSync } from "node:child_process";
import { signSetting } from "@berth/agent/settings/signed-setting";
import { expect, test } from "vitest";
import { ApiContract, type Call, exchange } from "../../../packages/agent/test/api/api-contract.ts";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { agentOf } from "../../support/fleet/moving-fleet.ts";
import { diskSite, diskXml } from "./site.ts";

const { fleet, sh, run } = diskSite(
  1,
  [{ name: "web", devices: diskXml("web.qcow2") }],
  "qemu-img create -f qcow2 web.qcow2 4M; mkdir one two three four",
);
const agent = () => agentOf(fleet().host("h1"));
const listed = async () => (await agent().volumes("one")).items;
const stray = "berth-lost-vda-0123abcd";
const deletion = `pool delete-volume one ${stray} --yes`;
const refused = 6;

async function forgetJobs(): Promise<void> {
  await sh(`rm ${fleet().host("h1").stateDir}/jobs/*.json`);
}

test("a volume that a move has left stays the fleet's without its mark and its job", async () => {
  await run("policy push /etc/berth/policy --yes --wait");
  for (const pool of ["one", "two"]) {
    await run(`pool add ${pool} dir:${nasPath}/${pool}`);
    await run(`set web --pool ${pool}`);
  }
  await sh("mv one/.*.owner own-mark");
  await forgetJobs();
  const [volume] = await listed();
  expect(volume).toMatchObject({ guest: null, owner: "this-fleet" });
  await run(`pool delete-volume one ${volume?.name} --yes`);
  expect(await sh("ls -A one")).toBe("");
});

test("the API replaces no pool, and its responses match its document", async () => {
  const host = fleet().host("h1");
  const send = (call: Call) => exchange(host.socketPath, call);
  const body = signSetting(host.stateDir, "pools.one", { type: "dir", path: `${nasPath}/two` });
  expect((await send({ method: "post", path: "/v1/settings", body })).text).toContain("already has a pool one");
  const contract = new ApiContract((await send({ method: "get", path: "/v1/openapi.json" })).value);
  const reads = ["pools", "pools/two/volumes", "status", "hosts/h1", "guests/web", "details", "jobs"];
  const calls: Call[] = [
    ...reads.map((path) => ({ method: "get", path: `/v1/${path}` }) as const),
    { method: "post", path: "/v1/checks/migration-socket", body: {} },
    { method: "post", path: "/v1/guest-calls/h1", body: { call: "snapshots", request: { guest: "web" } } },
  ];
  for (const call of calls) {
    const response = await send(call);
    expect(response.status, response.text).toBe(200);
    expect(contract.problems(call, response)).toEqual([]);
  }
});

test("an earlier policy shows the unmarked volume of a deleted guest that never ran", async () => {
  await run("clone web copy --down --pool one");
  await run("delete copy --yes");
  await sh("rm one/.*.owner");
  await forgetJobs();
  await run(`pool delete-volume one ${(await listed())[0]?.name} --yes`);
  expect(await sh("ls -A one")).toBe("");
});

test("another fleet's volume is kept, and one of an unknown owner needs the option", async () => {
  await sh(`qemu-img create -f qcow2 one/${stray}.qcow2 1M`);
  expect(await listed()).toMatchObject([{ owner: "unknown" }]);
  expect(await run(deletion, refused)).toContain("add --unknown-owner");
  await run(`${deletion} --unknown-owner --dry-run`);
  await sh(`echo '{"version":1,"fleet":"theirs"}' >one/.${stray}.owner`);
  expect(await run("pool volumes one")).toContain("other-fleet");
  expect(await run(`${deletion} --unknown-owner`, refused)).toContain("belongs to another fleet");
  await sh(`cp own-mark one/.${stray}.owner`);
  expect(await listed()).toMatchObject([{ owner: "this-fleet" }]);
});

test("access to the socket is not enough to delete a volume", async () => {
  const command = { kind: "delete-volume", pool: "one", guest: stray } as const;
  await expect(agent().jobs.submit({ command })).rejects.toMatchObject({ code: "NOT_AUTHORISED" });
  const request = { guest: stray, task: { kind: "delete-volumes", pool: "one" } };
  const { socketPath } = fleet().host("h1");
  const post = `require("http").request({ socketPath: process.argv[1], method: "POST", path: "/v1/guest-calls/h1" },
    (response) => response.pipe(process.stdout)).end(process.argv[2])`;
  // The capabilities only let this user reach the socket, as a member of its group can.
  const asOperator = [
    "--reuid=65534",
    "--inh-caps=+dac_override,+sys_ptrace",
    "--ambient-caps=+dac_override,+sys_ptrace",
  ];
  const client = [process.execPath, "-e", post, socketPath, JSON.stringify({ call: "planTask", request })];
  expect(execFileSync("setpriv", [...asOperator, ...client], { encoding: "utf8" })).toContain(
    "the socket is not enough",
  );
});

test("a volume is kept while a process reads it as a backing image", async () => {
  await sh(`qemu-img create -f qcow2 -F qcow2 -b $PWD/one/${stray}.qcow2 top.qcow2
    qemu-nbd --fork --pid-file /run/user.pid -k /run/user.sock top.qcow2 >/dev/null 2>&1`);
  expect(await run(deletion, refused)).toContain("a process has it open");
  await sh("kill $(cat /run/user.pid)");
});

test("a guest that is off moves with its data, and a disk that it gets there is a volume too", async () => {
  for (const pool of ["three", "four"]) await run(`pool add ${pool} dir:${nasPath}/${pool} --rate 64M`);
  await run("clone web app --pool three --host h1");
  await expect.poll(() => sh("virsh domstate app").catch(String), { timeout: 30_000 }).toContain("running");
  await run("stop app --yes");
  await sh("qemu-io -c 'write -P 7 1M 1M' three/*.qcow2");
  await run("set app --pool four");
  expect(await sh("qemu-io -r -c 'read -P 7 1M 1M' four/*.qcow2")).not.toContain("failed");
  await run("attach app --disk 1M");
  const { items } = await agent().volumes("four");
  expect(items).toMatchObject(Array(2).fill({ owner: "this-fleet", created_for: "app" }));
  await run("start app");
  expect(await sh("virsh domblklist app")).not.toContain("/three/");
  await run(`pool delete-volume three ${(await agent().volumes("three")).items[0]?.name} --yes`);
});

test.each([
  [deletion, "one"],
  ["delete web --disks --yes", "two"],
])("`berth %s` fails if the storage refuses, and can be repeated", async (command, pool) => {
  // The share's server cannot remove a file that is a mount point.
  const file = `${fleet().storage}/${pool}/*.qcow2`;
  await sh(`mount --bind ${file} ${file}`);
  expect(await run(command, 1)).toContain("the storage has refused");
  expect((await agent().list("jobs")).items.at(-1)).toMatchObject({ state: "failed" });
  await sh(`umount ${file}`);
  await run(command);
  expect(await sh(`ls -A ${pool}`)).toBe("");
});
