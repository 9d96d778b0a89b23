import { expect, it } from "vitest";
import { builtGuest } from "../../../packages/agent/test/daemon/daemon-guests.ts";
import { fleetPolicy } from "../../../packages/agent/test/policy/fleet-policy.ts";
import { typingFleet } from "../../support/fleet/cli-fleet.ts";

const tagged = (name: string, tag: string, more = {}) => builtGuest(name, { extra: { meta: `{ "${tag}" }`, ...more } });

it("places guests by their affinity rules, starts them in dependency order, and fails over as `plan --without` predicts", async () => {
  const webs = ["web1", "web2", "web3"];
  const guests = [
    builtGuest("db", { extra: { handle: "db", meta: '{ "up=3", "prefer=h2" }' } }),
    ...webs.map((name) => tagged(name, "apart=web", { depends_on: '{ "db" }' })),
    ...["ci1", "ci2"].map((name) => tagged(name, "with=build")),
  ];
  const { fleet, berth, items, calm } = await typingFleet({ guests });
  await expect
    .poll(() => berth("h1", "explain web1"), { timeout: 60_000 })
    .toMatch(/its start on h\d waits for db to be up/);
  const hostOfGuest = await calm();
  expect(hostOfGuest.get("db")).toBe("h2");
  expect(new Set(webs.map((name) => hostOfGuest.get(name))).size).toBe(3);
  expect(hostOfGuest.get("ci1")).toBe(hostOfGuest.get("ci2"));
  const events = fleet.hosts.flatMap(({ host }) => fleet.agent(host).events());
  const ranMs = (name: string) =>
    Date.parse(events.find(({ code, guest }) => code === "GUEST_RESUMED" && guest === name)?.at ?? "");
  for (const name of webs) expect(ranMs(name) - ranMs("db")).toBeGreaterThan(2_000);

  const planned = await items<{ name: string; next: string }>("h3", "plan --without h2");
  await fleet.cutPower("h2");
  expect(await calm()).toEqual(new Map([...hostOfGuest, ...planned.map(({ name, next }) => [name, next] as const)]));
  expect(await berth("h1", "explain db")).toMatch(/not met on h[13]: prefer=h2/);
});

it("rebalances guests across all hosts after each host was drained in turn", async () => {
  const guests = Array.from({ length: 9 }, (_, index) => builtGuest(`g${index}`));
  const { fleet, berth, items, calm } = await typingFleet({ guests });
  const counts = async () => [...Map.groupBy((await calm()).values(), String).values()].map(({ length }) => length);
  expect(await counts()).toEqual([3, 3, 3]);
  for (const { host } of fleet.hosts) {
    await berth("h1", `drain ${host} --wait`);
    await berth("h1", `undrain ${host}`);
    await fleet.until(
      () =>
        fleet.hosts.every((one) =>
          fleet
            .snapshot(one.host)
            .books?.()
            .hosts.every(({ closed }) => !closed),
        ),
      true,
    );
    await calm();
  }
  expect(await items("h2", "balance --dry-run")).toMatchObject(Array(3).fill({ to: "h3", how: "live" }));
  expect(await counts()).toHaveLength(2);
  expect(await items("h2", "balance")).toMatchObject(Array(3).fill({ to: "h3", outcome: "done" }));
  expect(await counts()).toEqual([3, 3, 3]);
  expect(await berth("h3", "balance")).toContain("Nothing to move");
});

it("restarts a guest for balancing only with --boot", async () => {
  const guests = (host: string) => ["a", "b"].map((name) => ({ ...tagged(name, "mode=gossip"), host }));
  const { fleet, berth, items, calm } = await typingFleet({ hosts: 2, guests: guests("h1") });
  await calm();
  fleet.writePolicy(fleetPolicy(guests("any")));
  await expect.poll(() => berth("h1", "balance")).toMatch(/Not moved: .*--boot allows a restart/);
  expect([...(await calm()).values()]).toEqual(["h1", "h1"]);
  expect(await items("h1", "balance --boot")).toMatchObject([{ to: "h2", how: "boot", outcome: "done" }]);
});

it("leaves a held guest alone; a held fleet refuses to move guests and keeps them running without a quorum", async () => {
  const web = tagged("web", "prefer=h1");
  const { fleet, berth, items, calm } = await typingFleet({ guests: [web] });
  await calm();
  await berth("h1", "hold --for 25h", 6);
  await berth("h1", "hold web --for 1h", 4);
  for (const line of ["hold h1", "hold --for 0s", "hold --for 1h --end", "hold --until soon"])
    await berth("h1", line, 64);

  await berth("h2", "hold guest/web --for 1h");
  await fleet.perform("h1", { kind: "destroy-domain", domain: "web" });
  fleet.writePolicy(fleetPolicy([{ ...web, resources: { env_cpus: "1", env_memory: "131072" } }]));
  await expect.poll(() => items("h1", "get promises")).toMatchObject([{ outcome: "skipped", reason: "it is held" }]);
  expect(await fleet.definitionOf("h1", "web")).not.toContain("131072");
  await expect.poll(() => berth("h3", "get guests")).toMatch(/web +h1 +off \(held\)/);
  expect(await berth("h3", "status -o json")).not.toContain("GUEST_NOWHERE");
  for (const line of ["retry web", "drain h1"]) expect(await berth("h2", line, 6)).toContain("guest web is held");
  await berth("h3", "hold guest/web --end");
  await calm();
  expect(await fleet.definitionOf("h1", "web")).toContain("131072");

  expect(await berth("h2", "hold --for 5m")).toMatch(/^Held until \d\d:\d\d: h1, h2, h3\./);
  for (const { host } of fleet.hosts) expect(fleet.snapshot(host).claims.leaseRemainingMs).toBeGreaterThan(200_000);
  expect(await berth("h2", "audit")).toMatch(/ops +hold fleet for 300 s/);
  const moving = [
    "drain",
    "drain h2",
    "release web",
    "move web",
    "move web --to h2",
    "balance",
    "takeover web --from h2 --i-have-fenced h2",
  ];
  for (const line of [...moving, "fleet remove h3", "fleet role h3 member", "fleet voters --set h1"])
    expect(await berth("h1", line, 6)).toContain("held");
  await expect(fleet.agent("h2").operate({ host: "h1", command: { kind: "drain" }, operator: "ops" })).rejects.toThrow(
    "held",
  );

  await fleet.stopAgent("h3");
  await expect.poll(() => berth("h1", "status")).toMatch(/the guests of h3 pause/);
  expect(await berth("h1", "hold --for 1h", 6)).toContain("--without h3");
  expect(await items("h1", "hold --for 1h --without h3")).toMatchObject([{ hosts: ["h1", "h2"], left_out: ["h3"] }]);
  await fleet.stopAgent("h2");
  await fleet.until(() => fleet.snapshot("h1").claims.votersHeard, 1);
  expect(await berth("h1", "hold --for 2h --without h2,h3", 6)).toContain("no quorum");
  expect(await berth("h1", "confirm-dead h2 --i-have-fenced h2", 6)).toContain("fencing needs 2");
  const reset = "reset-quorum --dead h2 --dead h3 --i-have-fenced h2 --i-have-fenced h3 --reason fire";
  expect(await berth("h1", reset, 6)).toContain("berth hold --end");
  expect(await fleet.stateOn("h1", "web")).toBe("running");
  await berth("h1", "hold --end");
  await fleet.until(() => fleet.stateOn("h1", "web"), "paused");
});
