import { parseXml } from "@berth/domain-xml";
import type { EnvironmentState, Ownership } from "@berth/model";
import { checkPlan, type PromisePlan } from "@berth/planner";
import { describe, expect, test } from "vitest";
import { LibvirtModel } from "./support/libvirt-model.ts";
import { performPlan, planPass } from "./support/pass.ts";
import { guest, guestXml, holds, network, networkXml, sole, spec } from "./support/promises.ts";

type Start = "absent" | "inactive" | "active" | "transient";

function hostWith(start: Start, xml = networkXml("n")): LibvirtModel {
  const model = new LibvirtModel();
  if (start === "absent") return model;
  const found = model.defineNetwork("n", xml);
  if (start !== "inactive") found.active = found.inactive;
  if (start === "transient") found.inactive = undefined;
  return model;
}

function steps(item: PromisePlan | undefined): string {
  const labels = (item?.steps ?? []).map((step) => {
    if (step.kind === "set-network-autostart") return step.autostart ? "auto-on" : "auto-off";
    return step.kind.replace("-network", "");
  });
  return item?.failure?.code ?? (labels.join(", ") || "-");
}

const withSpec = { resources: spec(networkXml("n")) };
const cells: [EnvironmentState, boolean, Start, string, string][] = [
  ["create", true, "absent", "define, auto-on, start", "active"],
  ["create", true, "inactive", "auto-on, start", "active"],
  ["create", true, "active", "auto-on", "active"],
  ["create", true, "transient", "define, auto-on", "active"],
  ["running", true, "absent", "define, auto-on, start", "active"],
  ["running", true, "inactive", "auto-on, start", "active"],
  ["running", true, "active", "auto-on", "active"],
  ["running", true, "transient", "define, auto-on", "active"],
  ["down", true, "absent", "-", "absent"],
  ["down", true, "inactive", "-", "inactive"],
  ["down", true, "active", "stop", "inactive"],
  ["down", true, "transient", "define, stop", "inactive"],
  ["delete", true, "absent", "-", "absent"],
  ["delete", true, "inactive", "undefine", "absent"],
  ["delete", true, "active", "stop, undefine", "absent"],
  ["delete", true, "transient", "stop", "absent"],
  ["create", false, "absent", "-", "absent"],
  ["create", false, "inactive", "-", "inactive"],
  ["create", false, "active", "stop", "inactive"],
  ["create", false, "transient", "define, stop", "inactive"],
  ["delete", false, "active", "stop, undefine", "absent"],
  ["down", false, "active", "stop", "inactive"],
  ["suspended", true, "active", "NETWORK_CANNOT_BE_SUSPENDED", "active"],
];

function endOf(model: LibvirtModel): string {
  const found = model.networks.get("n");
  if (found === undefined) return "absent";
  return found.active === undefined ? "inactive" : "active";
}

describe("a network", () => {
  test.each(cells)(
    "promised %s (class defined: %s) from %s gets the steps %s, and ends %s",
    (state, hostHolds, start, expected, end) => {
      const model = hostWith(start);
      const pass = { promises: [network("n", { state, hostHolds, ...withSpec })], ownership: new Map() };
      const made = planPass(model, pass);
      expect(steps(made.items[0])).toBe(expected);
      expect(checkPlan(made, { ...pass, observation: model.observe() })).toEqual([]);
      performPlan(model, made);
      expect(endOf(model)).toBe(end);
      const second = planPass(model, pass);
      expect(second.items[0]?.steps).toEqual([]);
    },
  );

  test("that is absent and has no definition fails, unless it is promised down or deleted", () => {
    const code = (state: EnvironmentState) =>
      planPass(new LibvirtModel(), { promises: [network("n", { state })], ownership: new Map() }).items[0]?.failure
        ?.code;
    expect(code("create")).toBe("NO_DEFINITION");
    expect(code("running")).toBe("NO_DEFINITION");
    expect(code("down")).toBeUndefined();
    expect(code("delete")).toBeUndefined();
  });

  test("that is active gets a changed definition, which stays pending so that no guest is disconnected", () => {
    const model = hostWith("active", networkXml("n", 150));
    const pass = { promises: [network("n", { resources: spec(networkXml("n", 151)) })], ownership: new Map() };
    const made = planPass(model, pass);
    expect(steps(made.items[0])).toBe("define, auto-on");
    expect(made.items[0]?.steps[0]).toMatchObject({
      tag: "network cut",
      reason: "ip@address: 192.168.151.1 wanted, 192.168.150.1 now",
    });
    performPlan(model, made);
    const second = planPass(model, pass);
    expect(second.items[0]?.steps).toEqual([]);
    expect(second.items[0]?.pending).toEqual([
      {
        what: "ip@address: 192.168.151.1 wanted, 192.168.150.1 now",
        why: "guests on the network would lose it",
        tag: "network cut",
      },
    ]);
  });

  describe("whose class is no longer defined", () => {
    const used = networkXml("n").replace("<network>", "<network connections='2'>");
    const planned = (state: EnvironmentState, xml: string, owner: Ownership) => {
      const model = hostWith("active", xml);
      const promises = [network("n", { state, hostHolds: false, ...withSpec }), guest("g")];
      return planPass(model, { promises, ownership: new Map([["g", owner]]) }).items.find(
        ({ promise }) => promise.name === "n",
      );
    };

    test("stays active in a fleet while guests are connected", () => {
      const item = planned("create", used, holds);
      expect(steps(item)).toBe("-");
      expect(item?.pending).toEqual([
        {
          what: "inactive wanted, 2 interfaces on it now",
          why: "guests that have not left yet would lose it",
          tag: "network cut",
        },
      ]);
    });

    test("stops once no guest is connected, or if the same plan stops its guests first", () => {
      expect(steps(planned("create", networkXml("n"), holds))).toBe("stop");
      expect(steps(planned("create", used, sole))).toBe("stop");
    });

    test("stops despite connected guests if it is promised to be down", () => {
      expect(steps(planned("down", used, holds))).toBe("stop");
    });
  });

  test("keeps its forward interfaces while guests use one that is to go, and its promise is not met", () => {
    const lan = (dev: string) =>
      `<network><name>n</name><forward mode='bridge'><interface dev='${dev}'/></forward></network>`;
    const model = new LibvirtModel();
    const used = parseXml(lan("eth0").replace("'eth0'", "'eth0' connections='1'"));
    model.defineNetwork("n", lan("eth0")).active = used.ok ? used.root : undefined;
    const [item] = planPass(model, {
      promises: [network("n", { resources: spec(lan("eth1")) })],
      ownership: new Map(),
    }).items;
    expect(steps(item)).toBe("define, auto-on");
    expect(item?.unmet?.message).toContain("guests use <interface dev='eth0'");
  });

  test("that is inactive is changed immediately", () => {
    const model = hostWith("inactive", networkXml("n", 150));
    const made = planPass(model, {
      promises: [network("n", { resources: spec(networkXml("n", 151)) })],
      ownership: new Map(),
    });
    expect(made.items[0]?.steps[0]).toMatchObject({ kind: "define-network", tag: "live" });
  });

  describe("whose policy states another host's UUID, MAC address and bridge", () => {
    const onHost = (host: number, subnet = 150) => `<network><name>n</name>
      <uuid>11111111-2222-4333-8444-55555555555${host}</uuid><forward mode='nat'/><bridge name='virbr${host}'/>
      <mac address='52:54:00:00:00:0${host}'/><ip address='192.168.${subnet}.1' netmask='255.255.255.0'/></network>`;
    const passOf = (state: EnvironmentState, hostHolds: boolean, subnet?: number) => ({
      promises: [network("n", { state, hostHolds, resources: spec(onHost(1, subnet)) })],
      ownership: new Map(),
    });

    test("is started unchanged", () => {
      expect(steps(planPass(hostWith("inactive", onHost(2)), passOf("create", true)).items[0])).toBe("auto-on, start");
    });

    test("gets the rest of the definition and keeps its own identity", () => {
      const model = hostWith("inactive", onHost(2));
      const pass = passOf("create", true, 151);
      const made = planPass(model, pass);
      expect(checkPlan(made, { ...pass, observation: model.observe() })).toEqual([]);
      performPlan(model, made);
      expect(made.items[0]?.steps[0]).toHaveProperty(
        "xml",
        expect.stringMatching(/virbr2.*00:00:02.*192\.168\.151\.1/s),
      );
      expect(planPass(model, pass).items[0]).toMatchObject({ steps: [], pending: [], outcomeWithoutSteps: "kept" });
    });

    test.each([
      ["create", false, "-"],
      ["down", true, "UUID_MISMATCH"],
      ["delete", true, "UUID_MISMATCH"],
    ] as const)("is not stopped by %s (class defined: %s)", (state, hostHolds, expected) => {
      const [item] = planPass(hostWith("active", onHost(2)), passOf(state, hostHolds)).items;
      expect([steps(item), item?.steps]).toEqual([expected, []]);
    });
  });
});

test("orders the stages: networks start, guests stop, guests start, networks stop", () => {
  const model = hostWith("active");
  model.define("stops", guestXml("stops"));
  model.perform({ kind: "start-domain", domain: "stops", paused: false, discardSave: false, reason: "", tag: "live" });
  const promises = [
    network("n", { state: "delete" }),
    guest("starts", { resources: spec(guestXml("starts")) }),
    guest("stops", { state: "down" }),
    network("lan", { resources: spec(networkXml("lan")) }),
  ];
  const made = planPass(model, {
    promises,
    ownership: new Map([
      ["starts", sole],
      ["stops", sole],
    ]),
  });
  expect(made.items.map((item) => `${item.stage} ${item.promise.name}`)).toEqual([
    "0 lan",
    "1 stops",
    "2 starts",
    "3 n",
  ]);
});
