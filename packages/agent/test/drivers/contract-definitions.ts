import type { AgentError } from "@berth/runtime/agent-error";
import { describe, expect, test } from "vitest";
import type { ContractGround, ContractTraits } from "../../../../test/support/drivers/contract-host.ts";
import { inWords } from "../../../../test/support/drivers/domain-words.ts";

export function testDefinitions(fixture: ContractGround, traits: ContractTraits): void {
  describe("definitions", () => {
    test("stores a definition with the hypervisor's additions: a UUID, and sizes in KiB", async () => {
      await fixture.perform({ kind: "define-domain", domain: "filled", xml: fixture.host.guestXml("filled") });
      const xml =
        (await fixture.hypervisor.domainXml(["filled", "no such guest"], "inactive")).texts.get("filled") ?? "";
      const { uuid } = (await fixture.domainNamed("filled")) ?? {};
      expect(xml).toContain(`<uuid>${uuid}</uuid>`);
      expect(xml).toContain("<memory unit='KiB'>32768</memory>".replaceAll("'", xml.includes("'KiB'") ? "'" : '"'));
      await fixture.perform({ kind: "undefine-domain", domain: "filled" });
    });

    test("omits an unknown name from the requested XML", async () => {
      expect([...(await fixture.hypervisor.domainXml(["no such guest"], "active")).texts.keys()]).toEqual([]);
      expect([...(await fixture.hypervisor.networkXml(["no such network"], "inactive")).texts.keys()]).toEqual([]);
    });

    if (traits.inVsphere !== true) {
      test("redefining a running guest changes its persistent XML but not its live XML", async () => {
        const name = "two-views";
        await fixture.perform({
          kind: "define-domain",
          domain: name,
          xml: fixture.host.guestXml(name, { vcpusMaximum: 2 }),
        });
        await fixture.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
        await fixture.hypervisor.observe();
        await fixture.hypervisor.domainXml([name], "inactive");
        const { uuid = "" } = (await fixture.domainNamed(name)) ?? {};
        const xml = fixture.host.guestXml(name, { uuid, vcpusMaximum: 3 });
        await fixture.perform({ kind: "define-domain", domain: name, xml });
        const inactive = (await fixture.hypervisor.domainXml([name], "inactive")).texts.get(name);
        const active = (await fixture.hypervisor.domainXml([name], "active")).texts.get(name);
        expect(inactive).toMatch(/<vcpu placement=.static. current=.1.>3<\/vcpu>/);
        expect(active).toMatch(/<vcpu placement=.static. current=.1.>2<\/vcpu>/);
        await fixture.remove(name);
      });
    }

    test.each(["with blank", "quote'and\"quote", "<&>", "ümläut-日本", "a;b|c$(d)", "-leading", "%s%n"])(
      "a guest may be named %j",
      async (name) => {
        const escaped = name.replace(/[&<>]/g, (sign) => `&#${sign.charCodeAt(0)};`);
        await fixture.perform({ kind: "define-domain", domain: name, xml: fixture.host.guestXml(escaped) });
        expect(inWords(await fixture.domainNamed(name))).toBe("off");
        await fixture.perform({ kind: "set-domain-autostart", domain: name, autostart: true });
        expect((await fixture.domainNamed(name))?.autostart).toBe(true);
        expect([...(await fixture.hypervisor.domainXml([name], "inactive")).texts.keys()]).toEqual([name]);
        await fixture.perform({ kind: "undefine-domain", domain: name });
        expect(inWords(await fixture.domainNamed(name))).toBe("absent");
      },
    );

    test("rejects a name with a slash, malformed XML and a second UUID for a name, each with an error code", async () => {
      const refused = async (domain: string, xml: string) =>
        fixture.perform({ kind: "define-domain", domain, xml }).then(
          () => "accepted",
          (error: AgentError) => error.code,
        );
      expect(await refused("a/b", fixture.host.guestXml("a/b"))).toBe("XML_INVALID");
      expect(await refused("broken", "<domain><name>broken</name>")).toBe("XML_INVALID");
      await fixture.perform({ kind: "define-domain", domain: "twice", xml: fixture.host.guestXml("twice") });
      const other = "11111111-2222-4333-8444-555555555555";
      expect(await refused("twice", fixture.host.guestXml("twice", { uuid: other }))).toBe("OPERATION_FAILED");
      await fixture.perform({ kind: "undefine-domain", domain: "twice" });
    });

    test("create-volume creates the disk, and can be repeated", async () => {
      const path = `${fixture.host.volumeFolder}/contract${fixture.host.volumeEnding ?? ".qcow2"}`;
      const step = { kind: "create-volume", domain: "disk", path, capacityBytes: 10 * 1024 ** 2 } as const;
      expect((await fixture.hypervisor.existingVolumes([path])).size).toBe(0);
      await fixture.perform(step);
      await fixture.perform(step);
      expect([
        ...(await fixture.hypervisor.existingVolumes([path, `${fixture.host.volumeFolder}/none${path.slice(-6)}`])),
      ]).toEqual([path]);
    });

    test("two connections see each other's changes", async () => {
      const other = await fixture.host.open();
      await fixture.perform({ kind: "define-domain", domain: "shared", xml: fixture.host.guestXml("shared") });
      const seen = (await other.observe()).domains.map(({ name }) => name);
      await fixture.perform({ kind: "undefine-domain", domain: "shared" });
      await other.close();
      expect(seen).toContain("shared");
    });
  });
}
