/** A testbed on the private hosts of test/support/fleet, for storage that needs no kernel module. */
import { existsSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { Fleet } from "../../support/fleet/fleet.ts";
import { type FleetHost, launcher } from "../../support/fleet/fleet-host.ts";
import { tinyGuestType } from "../../support/tiny-guest.ts";
import { commonConfig, type Testbed, type TestbedOptions } from "./testbed.ts";
import { guestDirectory, type Host, hostNames, type PinnedDisks, WritingGuest } from "./writing-guest.ts";

export interface NativeStorage {
  readonly disk: string;
  readonly pinnedDisks?: PinnedDisks;
  /** The storage server, which is not a member of the fleet. */
  readonly server?: FleetHost;
  read(): Promise<Buffer>;
}

/** `setUp` is called once libvirtd runs on every host, before Berth starts. */
export async function startNativeTestbed(
  setUp: (fleet: Fleet, stack: AsyncDisposableStack) => Promise<NativeStorage>,
  options: TestbedOptions = {},
): Promise<Testbed> {
  await using stack = new AsyncDisposableStack();
  const fleet = stack.use(
    await Fleet.start({ profile: "lan-guarded", guests: [], config: commonConfig, berth: false }),
  );
  const guest = stack.use(new WritingGuest(join(fleet.folder, "guest"), tinyGuestType()));
  const storage = await setUp(fleet, stack);
  const linkGuest = (host: Host) =>
    symlinkSync(guest.directoryOf(host), fleet.host(host).libvirtd.outsidePath(guestDirectory));
  for (const host of hostNames) linkGuest(host);
  const { disk, pinnedDisks = () => undefined } = storage;
  for (const host of fleet.hosts) host.writePolicy(guest.policy(disk, options.hasPins ? pinnedDisks : undefined));
  await fleet.startBerth();

  const resources = stack.move();
  return {
    guest,
    fleet,
    profile: fleet.profile,
    ...(options.hasPins && { pinned: storage.pinnedDisks ? "writes" : "idles" }),
    command: launcher,
    socketOf: (host) => fleet.host(host).socketPath,
    sh: async (host, script) =>
      (
        await fleet
          .host(host)
          .libvirtd.run("sh", "-ec", `berth() { ${launcher} "$@"; }; ${script}`)
          .catch((error) => Promise.reject(new Error(error.message + error.stdout)))
      ).stdout.trim(),
    async powerCut(host) {
      const atMs = await fleet.host(host).powerCut();
      return atMs - Number(process.hrtime.bigint()) / 1e6 + performance.now();
    },
    async powerOn(name) {
      const host = fleet.host(name);
      await host.powerOn();
      linkGuest(name);
      await host.start("dead-man");
      await host.start("agent");
    },
    async isolate(host) {
      await fleet.partition([host], ["h1", "h2", "h3"]);
    },
    async cutStorage(host) {
      if (storage.server === undefined) throw new Error("this storage has no path to cut");
      await fleet.partition([host], [storage.server.name]);
    },
    async heal() {
      await fleet.heal();
    },
    readDisk: () => storage.read(),
    isStorageWhole: async () => true,
    logs: () => logsOf(fleet),
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

function logsOf(fleet: Fleet): Record<string, string> {
  const files = fleet.hosts.flatMap(({ name }) => [`${name}/agent.log`, `${name}/dead-man.log`]);
  const present = files.filter((file) => existsSync(join(fleet.folder, file)));
  return Object.fromEntries(present.map((file) => [file, readFileSync(join(fleet.folder, file), "utf8")]));
}
