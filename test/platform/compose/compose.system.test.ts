import { existsSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { accelerator, guests, run, useEngine, useFleet } from "./set-up.ts";

useEngine();

describe("the fleet of docker-compose.yml", () => {
  const fleet = useFleet(["h1", "h2", "h3"]);

  it("starts with one command and runs each guest on exactly one node, with KVM if available", async () => {
    await fleet().settled();
    expect(await fleet().compose("exec", "h1", "berth", "get", "hosts", "-o", "name")).toMatch(/h1.*h2.*h3/s);
    const owner = await fleet().ownerOf("web1");
    expect(await accelerator(fleet(), owner)).toBe(existsSync("/dev/kvm") ? "kvm" : "tcg");
  }, 120_000);

  it("shows each node's guests and the fleet status in `watch`", async () => {
    const output = await fleet().firstWatchOutput();
    for (const guest of guests) expect(output).toContain(`${guest}: running`);
    expect(output).toMatch(/as h1 sees it:\n(.+\n)*.*\b3\b/);
  }, 90_000);

  it("pauses the guests of a partitioned node and fails them over without overlap", async () => {
    const owner = await fleet().ownerOf("web1");
    const rest = fleet().hypervisors.filter((node) => node !== owner);
    await fleet().compose("partition", owner);
    await fleet().settled(rest);
    expect((await fleet().states(owner)).get("web1")).not.toBe("running");
    expect(fleet().overlaps()).toEqual([]);
  }, 120_000);

  it("has one copy of each guest after the partition heals", async () => {
    await fleet().compose("heal");
    await fleet().settled(
      undefined,
      (all) => all.filter((states) => states.has("web1") && states.get("web1") !== "shut off").length === 1,
    );
    expect(fleet().overlaps()).toEqual([]);
  }, 120_000);

  it("refuses a manual start on the wrong node, and names the owner", async () => {
    const owner = await fleet().ownerOf("web1");
    const known = await Promise.all(fleet().hypervisors.map((node) => fleet().states(node)));
    const wrong = fleet().hypervisors.find((node, index) => node !== owner && known[index]?.has("web1"));
    if (wrong === undefined) throw new Error("no other node has the definition of web1");
    // A node that was partitioned learns the new owner by gossip, after it has dropped its copy.
    const guestsSeen = async () =>
      JSON.parse(await fleet().compose("exec", wrong, "berth", "get", "guests", "-o", "json")).items;
    await expect.poll(guestsSeen, { interval: 500 }).toContainEqual(expect.objectContaining({ name: "web1", owner }));
    const start = fleet().compose("exec", wrong, "virsh", "-q", "-c", "qemu:///system", "start", "web1");
    await expect(start).rejects.toThrow(new RegExp(`\\b${owner}\\b`));
    expect((await fleet().states(wrong)).get("web1")).toBe("shut off");
  }, 60_000);

  it("fails over the guests of a node that lost power, and lets the node rejoin", async () => {
    const victim = await fleet().ownerOf("web1");
    await fleet().kill(victim);
    await fleet().settled(fleet().hypervisors.filter((node) => node !== victim));
    await fleet().powerOn(victim);
    await fleet().settled();
    expect(fleet().overlaps()).toEqual([]);
  }, 240_000);

  it("removes all containers, volumes and networks with one command", async () => {
    await fleet().down();
    const label = "label=com.docker.compose.project=berth-test";
    for (const kind of ["container", "volume", "network"]) {
      expect(await run("docker", kind, "ls", "-q", ...(kind === "container" ? ["-a"] : []), "--filter", label)).toBe(
        "",
      );
    }
  }, 90_000);
});
