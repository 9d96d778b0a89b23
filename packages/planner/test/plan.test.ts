import { checkPlan, describeStep, explainPlan } from "@berth/planner";
import { describe, expect, test } from "vitest";
import { LibvirtModel } from "./support/libvirt-model.ts";
import { planPass } from "./support/pass.ts";
import { guest, guestXml, holds, spec } from "./support/promises.ts";
import { converge, kinds, ownership, runningHost } from "./support/two-passes.ts";

describe("a plan", () => {
  test("leaves autostart alone on a single host, unless the guest is promised to be down", () => {
    const states = { running: [], down: ["set-domain-autostart", "shutdown-domain"] } as const;
    for (const [state, expected] of Object.entries(states)) {
      const model = runningHost(guestXml("g"));
      const domain = model.domains.get("g");
      if (domain !== undefined) domain.autostart = true;
      const made = planPass(model, { promises: [guest("g", { state: state as "down" })], ownership });
      expect(made.items.flatMap(kinds)).toEqual(expected);
    }
  });

  test("turns autostart off for a guest in a fleet, even if its owner is unknown", () => {
    for (const right of [new Map([["g", holds]]), new Map()]) {
      const model = runningHost(guestXml("g"));
      const domain = model.domains.get("g");
      if (domain !== undefined) domain.autostart = true;
      const made = planPass(model, { promises: [guest("g")], ownership: right });
      expect(made.items[0]?.steps.map(describeStep)).toEqual(["turn autostart of g off"]);
      expect(
        checkPlan(made, {
          promises: made.items.map((item) => item.promise),
          ownership: right,
          observation: model.observe(),
        }),
      ).toEqual([]);
    }
  });

  test("leaves autostart alone for a guest that is to be deleted", () => {
    const model = new LibvirtModel();
    model.define("g", guestXml("g")).autostart = true;
    const [first] = converge(model, guest("g", { state: "delete" }));
    expect(kinds(first)).toEqual(["undefine-domain"]);
  });

  test("names the disks, UEFI variables and TPM state that remain after a guest is deleted", () => {
    const model = new LibvirtModel();
    const extra = "<os><type>hvm</type><nvram>/nvram/g.fd</nvram></os>";
    const tpm = "<tpm><backend type='emulator'/></tpm>";
    const cd = "<disk device='cdrom'><source file='/iso/a.iso'/><target dev='sda'/><readonly/></disk>";
    const uuid = "4dea22b3-1d52-d8f3-2516-782e98ab3fa0";
    const xml = guestXml("g", { devices: tpm + cd }).replace(/<os>.*<\/os>/, `<uuid>${uuid}</uuid>${extra}`);
    model.define("g", xml);
    const [first] = converge(model, guest("g", { state: "delete" }));
    expect(first.steps[0]?.reason).toBe(
      `it is promised to be deleted; /images/g.img, /nvram/g.fd (UEFI variables), /var/lib/libvirt/swtpm/${uuid} (TPM state) stay`,
    );
  });

  test("marks steps that action_policy withholds, and still lists them", () => {
    for (const policy of ["warn", "nop"] as const) {
      const action = { policy, ifElapsedMinutes: 1, expireAfterMinutes: 1 };
      const made = planPass(new LibvirtModel(), {
        promises: [guest("g", { action, resources: spec(guestXml("g")) })],
        ownership,
      });
      expect(made.items[0]?.withheld).toBe(policy);
      expect(made.items[0]?.steps).toHaveLength(2);
    }
  });

  test("fails both of two conflicting promises, and names the other's position", () => {
    const promises = [guest("g", { state: "running" }), guest("g", { state: "down" }), guest("h", { state: "down" })];
    const made = planPass(runningHost(guestXml("g")), { promises, ownership });
    expect(made.items.map((item) => item.failure?.code)).toEqual([
      "CONFLICTING_PROMISES",
      "CONFLICTING_PROMISES",
      undefined,
    ]);
    expect(made.items[0]?.failure?.message).toContain("policy.cf:7:3");
  });

  test("plans an identical repeated promise only once", () => {
    const promises = [guest("g"), guest("g")].map((one) => ({ ...one, resources: spec(guestXml("g")) }));
    const made = planPass(new LibvirtModel(), { promises, ownership });
    expect(made.items.map((item) => item.steps.length)).toEqual([2, 0]);
  });

  test("fails a promise whose XML is broken, with the line in the XML", () => {
    const made = planPass(new LibvirtModel(), {
      promises: [guest("g", { resources: spec("<domain>\n<name>g</nam>") })],
      ownership,
    });
    expect(made.items[0]?.failure?.code).toBe("SPEC_INVALID");
    expect(made.items[0]?.failure?.message).toContain("line 2, column 8");
  });

  test("stops a guest that is promised to be down before its changed definition is tried", () => {
    const model = runningHost(guestXml("g"));
    const [first] = converge(model, guest("g", { state: "down", resources: spec(guestXml("g", { memoryMib: 1024 })) }));
    expect(kinds(first)).toEqual(["shutdown-domain", "define-domain"]);
    expect(first.stage).toBe(1);
  });

  test("reports changes as pending for a guest that is restored from saved memory", () => {
    const model = new LibvirtModel();
    model.define("g", guestXml("g")).managedSave = true;
    const [first] = converge(model, guest("g", { resources: spec(guestXml("g", { memoryMib: 1024 })) }));
    expect(first.pending.map((change) => change.why)).toEqual(["its memory was saved with its previous hardware"]);
  });

  test("explains each promise from start state to end state", () => {
    const model = runningHost(guestXml("g"));
    const changed = guest("g", { state: "suspended", resources: spec(guestXml("g", { memoryMib: 1024 })) });
    const lines = planPass(model, { promises: [changed, guest("h", { state: "running" })], ownership }).items.flatMap(
      explainPlan,
    );
    expect(lines).toEqual([
      "guest g: suspended promised; here suspended; now running",
      "  define g: memory: 1048576 KiB wanted, 524288 KiB now [next boot]",
      "  suspend g: it is promised to be suspended [live]",
      "  then suspended",
      "  pending: memory: 1048576 KiB wanted, 524288 KiB now; the running guest takes at most 524288 KiB [next boot]",
      "guest h: running promised; here unchanged, because its owner is unknown; now absent",
      "  nothing to do",
    ]);
  });
});
