import { type Connection, type Domain, LibvirtError } from "node-libvirt";
import { expect, test } from "vitest";
import { readDomainStates } from "../../src/libvirt/domain-states.ts";

const domain = (name: string): Domain => ({ name, uuid: `uuid-${name}`, id: 1 });

/** A fake libvirt driver without bulk statistics, whose lists reflect guests that change state between the calls. */
function listingDriver(lists: Readonly<Record<string, readonly string[]>>, own: Readonly<Record<string, string>>) {
  const queries: string[] = [];
  const domains = {
    allStats: async () => {
      queries.push("statistics");
      throw new LibvirtError("VIR_ERR_NO_SUPPORT", "not supported");
    },
    list: async (filter: object = { all: true }) => (lists[Object.keys(filter)[0] ?? ""] ?? []).map(domain),
    state: async ({ name }: Domain) => {
      queries.push(name);
      const state = own[name];
      if (state === undefined) throw new LibvirtError("VIR_ERR_NO_DOMAIN", "gone");
      return { state, reason: "unknown" };
    },
  };
  return { connection: { domains } as unknown as Connection, queries };
}

test("reads states from filtered lists without bulk statistics, and queries guests that changed in between", async () => {
  const lists = {
    all: ["runs", "paused", "off", "started-between", "stopped-between", "vanished"],
    running: ["runs", "stopped-between"],
    paused: ["paused"],
    shutoff: ["off", "stopped-between"],
  };
  const own = { "started-between": "running", "stopped-between": "shutoff" };
  const { connection, queries } = listingDriver(lists, own);
  const found = (await readDomainStates(connection)).map(({ domain: { name }, state }) => [name, state?.state]);
  expect(Object.fromEntries(found)).toEqual({
    runs: "running",
    paused: "paused",
    off: "shutoff",
    "started-between": "running",
    "stopped-between": "shutoff",
  });
  expect(queries).toEqual(["statistics", "started-between", "stopped-between", "vanished"]);
  await readDomainStates(connection);
  expect(queries.filter((what) => what === "statistics")).toHaveLength(1);
});
