import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import type { GuestId, HostId } from "@berth/claims";
import { canonify } from "@berth/policy";
import { isFound } from "@berth/records/disks";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { readHypervisor } from "../converge/import-guests.ts";
import { definedXml, firstDefinition } from "../guests/definitions/next-definition.ts";
import type { GuestDetails, GuestRequest, GuestResponse } from "../guests/guest-calls.ts";
import { type GuestCall, guestCalls, type SnapshotItem } from "../guests/guest-calls.ts";
import { LocalDetails } from "../guests/guest-details.ts";
import type { HostHypervisors } from "../guests/host-hypervisors.ts";
import { listFormerGuests } from "./delete/former-guests.ts";
import { keptDisks } from "./delete/kept-disks.ts";
import { localImageUsers } from "./shared/image-users.ts";
import { guestHosts, inspect, openImages, redefine, refusal, type TaskDependencies } from "./shared/task-context.ts";
import { listNativeSnapshots, nativeImagesOf } from "./snapshots/native-snapshots.ts";
import { listSnapshots, SnapshotCheck } from "./snapshots/snapshot-integrity.ts";
import { taskRowOf } from "./task-table.ts";

interface Dependencies extends TaskDependencies {
  readonly hypervisors: TaskDependencies["hypervisors"] & Pick<HostHypervisors, "uris">;
  readonly guestNetworks: { currentAddresses(guest: GuestId): Promise<readonly string[] | undefined> };
}

/** Serves the calls of `guest-calls.ts`, which change no disk, and sends them for the API's clients. */
export class GuestTasks {
  readonly #deps: Dependencies;
  readonly #details: LocalDetails;

  constructor(deps: Dependencies) {
    const details = new LocalDetails(deps, (disk) => deps.pools.sizeAt(disk));
    this.#deps = deps;
    this.#details = details;
    const authorized =
      <Request, Response>(serve: (request: Request, from: HostId) => Response) =>
      (from: HostId, request: Request) => {
        authorizeTasks(deps, from);
        return serve(request, from);
      };
    deps.rpc.register({
      planTask: authorized(({ guest, task }) =>
        taskRowOf(task).plan({ deps, guest, jobId: randomUUID() }, task, (plan) => guestCalls.planTask[1].parse(plan)),
      ),
      exportGuest: authorized(({ guest }) => this.#export(guest)),
      snapshots: (_from, { guest }) => this.#snapshots(guest),
      guestDetails: async (_from, { guests, fresh, addresses }) => {
        if (!deps.domains.isReachable) throw refusal("its hypervisor does not respond");
        // A command asks for fresh details before it plans its tasks.
        if (fresh) for (const guest of guests) await deps.preparer.redefine(guest);
        const [items, found] = await Promise.all([
          details.read(guests, fresh),
          Promise.all(addresses ? guests.map((guest) => deps.guestNetworks.currentAddresses(guest)) : []),
        ]);
        const withAddresses = (item: GuestDetails, known = found[guests.indexOf(item.name)]) =>
          known === undefined ? item : { ...item, addresses: known };
        return { items: items.map((item) => withAddresses(item)) };
      },
      hostHas: async (_from, request) => ({ has: await this.#has(request) }),
      keptDisks: (_from, request) => keptDisks(deps, request),
      imageUsers: async (_from, { except, images }) => ({ items: await localImageUsers(deps, except, images) }),
    });
  }

  call<Name extends GuestCall>(host: HostId, call: Name, request: GuestRequest<Name>): Promise<GuestResponse<Name>> {
    return this.#deps.rpc.call(host, call, request);
  }

  formerGuests() {
    return listFormerGuests(this.#deps);
  }

  /** A task may have changed the size of an image. */
  forgetSizes(): void {
    this.#details.forgetSizes();
  }

  async #snapshots(guest: GuestId): Promise<GuestResponse<"snapshots">> {
    await redefine(this.#deps, guest);
    if (firstDefinition(this.#deps, guest) && (await definedXml(this.#deps, guest)) === undefined) return { items: [] };
    await using images = await openImages(this.#deps, guest);
    const native = nativeImagesOf({ deps: this.#deps, definition: await images.definition() });
    if (native !== undefined) return { items: await listNativeSnapshots(this.#deps, native) };
    const check = new SnapshotCheck({ deps: this.#deps, guest, images, isActive: await images.isActive() });
    const items = (await listSnapshots({ deps: this.#deps, images })).map(async (snapshot): Promise<SnapshotItem> => {
      const { name, createdMs, parent = null, isCurrent, hasMemory, overlays } = snapshot;
      const defect = await check
        .revertDefectOf(snapshot)
        .catch((error) => ({ state: "unknown", why: reasonOf(error) }));
      return {
        name,
        created_at: new Date(createdMs).toISOString(),
        parent,
        current: isCurrent,
        memory: hasMemory,
        external: overlays.length > 0,
        state: defect?.state ?? "complete",
        ...(defect && { state_reason: defect.why }),
      };
    });
    return { items: await Promise.all(items) };
  }

  async #export(guest: GuestId): Promise<GuestResponse<"exportGuest">> {
    await redefine(this.#deps, guest);
    const hypervisor = await this.#deps.hypervisors.of(guest);
    const reader = {
      guestDefinitions: (_uri: string, names: readonly string[]) =>
        hypervisor.domainXml(names, "inactive", { fresh: new Set(names) }),
      networkDefinitions: (_uri: string, names: readonly string[]) => hypervisor.networkXml(names, "inactive"),
    };
    const { uri } = hypervisor;
    const observed = {
      type: uri.startsWith("xen") ? "xen" : "kvm",
      uri,
      observation: await hypervisor.observe({ skipMonitor: true }),
    } as const;
    const hostClass = canonify(hostname().split(".")[0] ?? "");
    return { ...(await readHypervisor(reader, observed, ({ name }) => name === guest)), hostClass };
  }

  async #has({ kind, name }: GuestRequest<"hostHas">): Promise<boolean> {
    const { hypervisors, config } = this.#deps;
    if (kind === "network") {
      // The regular poll reads only the guests, so it misses a network that was started or stopped with virsh.
      const observe = async (uri: string) => (await hypervisors.connections.get(uri)).observe({ skipMonitor: true });
      const all = await Promise.all(hypervisors.uris.map(observe));
      return all.some(({ networks }) => networks.some((each) => each.name === name && each.active));
    }
    if (kind === "bridge")
      return config.embedded || (!name.includes("/") && existsSync(`/sys/class/net/${name}/bridge`));
    return (await inspect(this.#deps, [name])).every(isFound);
  }
}

/** @throws AgentError NOT_AUTHORISED unless that host may have this one work on images */
export function authorizeTasks(deps: TaskDependencies, from: HostId): void {
  const { agent, home } = deps;
  if (!guestHosts(deps).includes(from))
    throw new AgentError("NOT_AUTHORISED", `${from} is a witness or an observer; run this on a host that runs guests`);
  if (from !== home.self && !agent.remoteOrders)
    throw new AgentError("NOT_AUTHORISED", `it has \`remote_orders: false\`; run this on ${home.self}`);
}
