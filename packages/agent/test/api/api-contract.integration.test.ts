/** The tests share one fleet, and run in order. Every exchange is checked against the agent's OpenAPI document. */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { ApiFleet, waitMs } from "../../../../test/support/api-fleet.ts";
import { until } from "../../../../test/support/until.ts";
import type { ResponseBodies } from "../../src/api/response-bodies.ts";
import { routes } from "../../src/api/route-table.ts";
import { type Command, commandTable } from "../../src/operations/command-table.ts";
import { signSetting } from "../../src/settings/signed-setting.ts";
import { ApiContract, type Call, exchange } from "./api-contract.ts";

vi.setConfig({ testTimeout: 2 * waitMs, hookTimeout: 4 * waitMs });

const fleet = new ApiFleet();
const operator = "ann";
const secrets = { hash: "Hunter2".repeat(13).slice(0, 86), userData: btoa("#cloud-config\nhostname: hunter2\n") };
const tags = `"cloud_password=$6$salt$${secrets.hash}", "cloud_user_data=${secrets.userData}"`;
const policyWith = (comment: string) => `bundle agent main { guest_environments:
  "web1" environment_host => "any", environment_type => "kvm", environment_state => "running",
    environment_resources => small, meta => { ${tags} }, comment => "${comment}";
  "web2" environment_host => "h1", environment_type => "kvm", environment_state => "running",
    environment_resources => other;
  "lan" environment_host => "any", environment_type => "kvm_net", environment_state => "running",
    environment_resources => lan; }
  body environment_resources small { env_cpus => "1"; env_memory => "65536"; }
  body environment_resources other { env_cpus => "1"; env_memory => "65536"; }
  body environment_resources lan { env_spec => "<network><name>lan</name></network>"; }`;

let contract: ApiContract;
const history: (Call & { readonly text: string })[] = [];

async function send(host: string, call: Call) {
  const response = await exchange(fleet.socketPath(host), call);
  history.push({ ...call, text: response.text });
  expect.soft(contract.problems(call, response)).toEqual([]);
  expect.soft(response.status, `${host}: ${call.path} ${JSON.stringify(call.body)}: ${response.text}`).not.toBe(500);
  return response;
}

const post = (path: string, body: object, host = "h1") => send(host, { method: "post", path, body });
const get = (path: string, host = "h1") => send(host, { method: "get", path });

async function succeeded(pending: ReturnType<typeof send>) {
  const { status, text, value } = await pending;
  expect(status, text).toBeLessThan(300);
  return value;
}

async function refusal(pending: ReturnType<typeof send>): Promise<string> {
  const { status, value } = await pending;
  return `${status} ${value.error?.code}: ${value.error?.message}`;
}

const waitFor = <T>(what: string, probe: () => Promise<T | undefined | false>) => until(what, probe, waitMs, 250);
const statusOf = async (host: string) => (await fleet.client(host).status()).items[0];

function hostOf(guest: string): Promise<string> {
  return waitFor(`${guest} runs`, async () => {
    const { items } = await fleet.client("h1").list("guests");
    return items.find(({ name, state }) => name === guest && state === "running")?.host ?? undefined;
  });
}

async function readEverything(host: string): Promise<void> {
  const withoutParameters = routes.filter(
    ({ method, path, summary }) => method === "GET" && summary !== undefined && !/[A-Z]|explain/.test(path),
  );
  for (const { path } of withoutParameters) await get(path, host);
  for (const path of ["guests/web1", "guests/web2", "hosts/h1", "hosts/h2", "hosts/nas", "networks/lan"])
    await get(`/v1/${path}`, host);
  for (const path of ["explain?guest=web1", "explain?guest=web2&on=h2", "events?follow=1", "events?guest=web1"])
    await get(`/v1/${path}`, host);
}

beforeAll(async () => {
  await fleet.found("h1");
  contract = new ApiContract(
    (await exchange(fleet.socketPath("h1"), { method: "get", path: "/v1/openapi.json" })).value,
  );
  await Promise.all([fleet.join("h2", "h1"), fleet.join("nas", "h1", "witness"), fleet.join("desk", "h1", "observer")]);
  await waitFor("three hosts vote", async () => (await statusOf("nas"))?.lease.voter?.active === true);
  await fleet.push("h1", policyWith("first"));
  await Promise.all([hostOf("web1"), hostOf("web2")]);
});

afterAll(() => fleet.stop());

it("the check rejects an unknown field, a missing field, a wrong type and an undeclared status", async () => {
  const call = { method: "get", path: "/v1/guests" } as const;
  const response = await get(call.path);
  const withGuest = (change: object) => {
    const value = { ...response.value, items: [{ ...response.value.items[0], ...change }] };
    return contract.problems(call, { ...response, value }).join();
  };
  expect(withGuest({ colour: "red" })).toMatch(/additional properties.*colour/);
  expect(withGuest({ name: undefined })).toContain("required property 'name'");
  expect(withGuest({ epoch: "1" })).toContain("must be number");
  expect(contract.problems(call, { ...response, status: 202 }).join()).toContain("the document has no");
});

it("reports the load of the hosts with guests, for at most a day", async () => {
  const { hosts, period_seconds } = await succeeded(get("/v1/load?minutes=1440", "nas"));
  expect([period_seconds, ...hosts.map(({ name }: { name: string }) => name)]).toEqual([86_400, "h1", "h2"]);
  expect(await refusal(get("/v1/load?minutes=1441"))).toMatch(/^400 OPERATION_INVALID/);
});

it("describes holds, stops, cordons and the state that they cause", async () => {
  await succeeded(post("/v1/operate", { kind: "stop", guest: "web2", seconds: 3_600, operator }));
  await succeeded(post("/v1/orders", { host: "h2", operator, command: { kind: "cordon" } }));
  await succeeded(post("/v1/holds", { subject: "guest/web1", seconds: 600, operator }));
  await succeeded(post("/v1/failures", { text: "the backup has failed" }));
  await waitFor("the hold is listed", async () => (await get("/v1/holds")).value.items.length === 1);
  for (const host of ["h1", "h2"]) await readEverything(host);
  await succeeded(post("/v1/holds", { subject: "guest/web1", seconds: 0, operator }));
  await succeeded(post("/v1/orders", { host: "h2", operator, command: { kind: "uncordon" }, dry_run: true }));
  await succeeded(post("/v1/orders", { host: "h2", operator, command: { kind: "uncordon" } }));
  await succeeded(post("/v1/operate", { kind: "start", guest: "web2", operator }));
  await hostOf("web2");
});

it("describes a job from its plan to its end", async () => {
  const request = { command: { kind: "set", guest: "web2", cpus: 2 }, policy_token: fleet.token("h1") };
  const { id } = await succeeded(post("/v1/jobs", { ...request, dry_run: true }));
  await succeeded(post("/v1/jobs", { ...request, id }));
  await waitFor("the job is done", async () => (await get(`/v1/jobs/${id}`)).value.state === "done");
  await succeeded(post(`/v1/jobs/${id}/cancel`, { operator }));
  expect((await succeeded(get("/v1/jobs"))).items).toMatchObject([{ id }]);
});

it("describes the dry run of every operator command", async () => {
  const { members }: ResponseBodies["MemberDocument"] = await succeeded(get("/v1/members"));
  const voters = members.flatMap(({ hostId, disk, role }) => (role === "voter" ? { host: hostId, voter: disk } : []));
  const guest = "web2";
  const fields: { [Kind in Command["kind"]]?: Omit<Extract<Command, { kind: Kind }>, "kind" | "operator"> } = {
    "accept-data": { guest, overlay: false },
    "change-profile": { profile: "standard" },
    "change-voters": { voters },
    "confirm-dead": { host: "gone" },
    "reset-quorum": { deadHosts: [], reason: "fire" },
    drain: { allow_stranded: true, migrate: {} },
    hold: { subject: "fleet", seconds: 60 },
    maintenance: { run: 1, step: "draining" },
    move: { moves: [{ guest, boots: true }] },
    takeover: { guest, from: "h2" },
  };
  for (const [kind, { schema }] of Object.entries(commandTable)) {
    const given = { ...("guest" in schema.shape && { guest }), ...fields[kind as Command["kind"]] };
    const { status, text } = await post("/v1/operate", { kind, ...given, operator, dry_run: true });
    expect.soft([200, 409], text).toContain(status);
  }
});

it("describes migrations", async () => {
  const guest = "web1";
  await succeeded(post(`/v1/moves/${await hostOf(guest)}/plan`, { guest }));
  const from = await waitFor("a migration is canceled before it ends", async () => {
    const owner = await hostOf(guest);
    await post(`/v1/moves/${owner}/start`, { moves: [{ guest, boots: false }], operator });
    return (await post(`/v1/moves/${owner}/cancel`, { guest, operator })).status === 200 && owner;
  });
  expect((await succeeded(post(`/v1/moves/${from}/list`, {}))).items).toMatchObject([{ guest }]);
});

it("describes a console session", async () => {
  const { host, session } = await succeeded(post("/v1/consoles", { guest: "web2", operator }, "h2"));
  await succeeded(post(`/v1/consoles/${host}/write`, { session, data: btoa("\r") }, "h2"));
  for (const call of ["read", "close"]) await succeeded(post(`/v1/consoles/${host}/${call}`, { session }, "h2"));
});

it("describes the calls of the CLI and of hooks", async () => {
  await succeeded(post("/v1/guest-calls/h1", { call: "guestDetails", request: { guests: ["web2"] } }));
  await succeeded(post("/v1/guest-calls/h1", { call: "keptDisks", request: { guest: "web9", isBuilt: true } }));
  await post("/v1/guest-calls/h1", { call: "snapshots", request: { guest: "web2" } });
  await succeeded(post("/v1/policy/sign", {}, "h2"));
  await succeeded(post("/v1/hook", { guest: "web2", operation: "prepare" }, "h2"));
  await succeeded(post("/v1/fence-peer", { resource: "r0" }));
  for (const path of ["reload", "checks/ports", "checks/notify"]) await succeeded(post(`/v1/${path}`, {}));
  expect(await refusal(post("/v1/leave", { operator }))).toMatch(/^409/);
});

it("stores a setting, and a pool only if its hosts can use it", async () => {
  const setting = (key: string, value: unknown) => signSetting(fleet.stateDir("h1"), key, value);
  const unusable = setting("pools.main", { type: "dir", path: join(fleet.directory, "missing") });
  await succeeded(post("/v1/checks/pool", unusable));
  expect(await refusal(post("/v1/settings", { ...unusable, anyway: true }))).toMatch(
    /^409 .*h1, h2 cannot use the pool/,
  );
  expect((await get("/v1/pools")).value.items).toEqual([]);
  const valid = setting("guest_defaults.mode", "quorum");
  await waitFor("all have it", async () => (await succeeded(post("/v1/settings", valid))).lacking.length === 0);
});

it("describes the backups once they are set up", async () => {
  expect(await refusal(post("/v1/backups/list", {}))).toMatch(/^409 .*not set up/);
  const directory = join(fleet.directory, "backups");
  mkdirSync(directory);
  await fleet.berth("h1", "backup", "setup", directory, "--key-file", join(fleet.directory, "recovery.key"));
  expect((await succeeded(post("/v1/backups/list", { guest: "web1" }))).items).toEqual([]);
  await succeeded(get("/v1/former-guests"));
  await waitFor("status has the backups", async () => (await get("/v1/status")).value.items[0].backups);
});

it.each(["nas", "desk"])("%s leaves the volumes of a pool to the hosts that run guests", async (host) => {
  expect(await refusal(get("/v1/pools/main/volumes", host))).toMatch(/^409 ELSEWHERE/);
});

it.each([
  ["planTask", { guest: "web2", task: { kind: "use-disk", target: "vdb", path: "/none" } }],
  ["hostHas", { kind: "file", name: "/none" }],
  ["imageUsers", { images: [{ path: "/none", shared: false, ids: [] }] }],
  ["exportGuest", { guest: "web1" }],
])("the call %s needs root's token for %j", async (call, request) => {
  const path = `/v1/guest-calls/${await hostOf("web1")}`;
  const guessed = { call, request, policy_token: "guessed" };
  expect(await refusal(post(path, guessed))).toMatch(/^403 .*the socket is not enough/);
  // This process has the agent's user, as a script of an earlier release has that sends no token.
  for (const policy_token of [fleet.token("h1"), undefined]) {
    const body = { call, request, policy_token };
    expect((await exchange(fleet.socketPath("h1"), { method: "post", path, body })).status).not.toBe(403);
  }
});

it("has a policy signed only for root, and only for a trial host that runs guests", async () => {
  const policy = { version: 1, act: "policy push", operator, entry: null, bundle: "", digest: "0".repeat(64) };
  expect(await refusal(post("/v1/policy/sign", { policy, policy_token: "guessed" }, "h2"))).toMatch(
    /^403 .*the socket is not enough/,
  );
  const onWitness = { policy: { ...policy, first: "nas" } };
  expect(await refusal(post("/v1/policy/sign", onWitness, "h2"))).toMatch(/^404 .*no host "nas" that runs guests/);
  await fleet.push("h2", policyWith("second"));
});

it.each(["nas", "desk"])("%s, which runs no guests, answers or refuses every request", async (host) => {
  const calls = new Map(history.map(({ text: _, ...call }) => [JSON.stringify(call), call]));
  for (const call of calls.values()) {
    const body = call.body && { ...call.body, ...("policy_token" in call.body && { policy_token: fleet.token(host) }) };
    for (const path of new Set([call.path, call.path.replace(/\/h[12]\b/, `/${host}`)]))
      await send(host, { ...call, path, body });
  }
});

it("hides the password hash and the user data in every view", async () => {
  expect((await get("/v1/snapshot")).text).toContain('"cloud_password=***","cloud_user_data=***"');
  const views = history.map(({ path, text }) => ({ name: path, text }));
  for (const host of ["h1", "nas"]) {
    const bundle = join(fleet.directory, `${host}.tar.gz`);
    await fleet.berth(host, "debug", "bundle", bundle);
    views.push({
      name: bundle,
      text: execFileSync("tar", ["-xzOf", bundle], { encoding: "utf8", maxBuffer: 1 << 28 }),
    });
  }
  for (const name of ["promises", "policy diff", "plan"])
    views.push({ name, text: await fleet.berth("h1", ...name.split(" "), "-o", "json") });
  const revealing = views.filter(({ text }) => Object.values(secrets).some((secret) => text.includes(secret)));
  expect([...new Set(revealing.map(({ name }) => name))]).toEqual([]);
});

it("describes a host that is not ready, and the last host's leaving", async () => {
  await fleet.found("solo");
  expect(await get("/readyz", "solo")).toMatchObject({ status: 503, text: expect.stringContaining("policy: none") });
  await succeeded(post("/v1/leave", { operator }, "solo"));
});

it("has seen every response that the document declares", () => {
  // test/fleet/disks/volumes.system.test.ts checks these on a host with libvirt.
  const exempt = {
    "get /v1/pools/{name}/volumes 200 application/json": "A pool needs a shared mount.",
    "post /v1/checks/migration-socket 200 application/json": "It opens a fixed path in libvirt's directory.",
  };
  expect([...contract.unseen]).toEqual(Object.keys(exempt));
});
