import { join } from "node:path";
import type { HypervisorOpener } from "@berth/drivers/driver-table";
import { EmbeddedHypervisor } from "@berth/drivers/embedded/embedded-hypervisor";
import { StateStore } from "@berth/drivers/embedded/index";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import { AgentError } from "@berth/runtime/agent-error";
import { expect, test } from "vitest";
import { guestItems } from "../../src/status/views/fleet-guests.ts";
import { DaemonFleet } from "./daemon-fleet.ts";
import { builtGuest } from "./daemon-guests.ts";

/** A hypervisor daemon that can be down: its guests keep running, but calls fail and connections are lost. */
class Daemon {
  away = false;

  readonly open: HypervisorOpener = async (uri, { stateDir }) => {
    if (this.away) throw new AgentError("HYPERVISOR_UNREACHABLE", `${uri} is away`);
    const guests: Hypervisor = new EmbeddedHypervisor({ store: new StateStore(join(stateDir, "embedded.json")) });
    let lost = false;
    const isLost = () => {
      lost ||= this.away;
      return lost;
    };
    const reach = <Result>(work: () => Promise<Result>): Promise<Result> =>
      isLost() ? Promise.reject(new AgentError("HYPERVISOR_LOST", "the connection is lost")) : work();
    return {
      uri,
      concurrency: guests.concurrency,
      get alive() {
        return !isLost();
      },
      observe: () => reach(() => guests.observe()),
      perform: (...step) => reach(() => guests.perform(...step)),
      domainXml: (...names) => reach(() => guests.domainXml(...names)),
      networkXml: (...names) => reach(() => guests.networkXml(...names)),
      readDefinition: (xml) => reach(() => guests.readDefinition(xml)),
      volumeBytes: (paths) => reach(() => guests.volumeBytes(paths)),
      efiImages: (paths) => reach(() => guests.efiImages(paths)),
      existingVolumes: (paths) => reach(() => guests.existingVolumes(paths)),
      capabilitiesXml: () => guests.capabilitiesXml(),
      onLifecycle: (listener) => guests.onLifecycle(listener),
      close: () => guests.close(),
    };
  };
}

test("a guest is shown as unknown on every host, but neither stopped nor moved, while the hypervisor daemon is down", async () => {
  const daemons = new Map(["h1", "h2", "h3"].map((host) => [host, new Daemon()]));
  const start = (host: string) => ({ openHypervisor: daemons.get(host)?.open ?? expect.fail(`no ${host}`) });
  await using fleet = await DaemonFleet.start({ guests: [builtGuest("web1")], start });
  const owner = await fleet.agreedOwner("web1");
  const pauses = await fleet.watch(owner, "web1");
  const phase = () => fleet.snapshot(owner).claims.guests.find(({ guest }) => guest === "web1")?.phase;
  const daemon = daemons.get(owner) ?? expect.fail(`no ${owner}`);
  daemon.away = true;
  await fleet.until(() => fleet.snapshot(owner).hypervisorProblem !== undefined, true);
  // An owner that considered itself ineligible would release the guest once other hosts are known as candidates.
  const seen = new Set<string | undefined>();
  const since = fleet.snapshot(owner).upMs;
  await fleet.until(() => seen.add(phase()) && fleet.snapshot(owner).upMs - since > 3_000, true);
  const reported = () => [...daemons.keys()].flatMap((host) => guestItems(fleet.snapshot(host)));
  await fleet.until(() => reported().every(({ age_seconds: age }) => age >= 2), true);
  const unknown = { host: owner, state: "unknown", state_reason: expect.stringMatching(/has not responded for \d+s/) };
  await expect.poll(reported).toMatchObject([unknown, unknown, unknown]);
  daemon.away = false;
  await fleet.until(
    () =>
      reported()
        .map(({ state }) => state)
        .join(),
    "running,running,running",
  );
  await fleet.until(() => fleet.snapshot(owner).hypervisorProblem, undefined);
  await fleet.until(phase, "running");
  expect([...seen]).toEqual(["running"]);
  expect(await fleet.runningOn("web1")).toEqual([owner]);
  expect(pauses()).toEqual([]);
});
