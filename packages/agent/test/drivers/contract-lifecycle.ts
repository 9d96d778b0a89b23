import type { LifecycleEvent } from "@berth/drivers/hypervisor";
import { describe, expect, test } from "vitest";
import { type ContractGround, type ContractTraits, stepOf } from "../../../../test/support/drivers/contract-host.ts";
import { inWords } from "../../../../test/support/drivers/domain-words.ts";

export function testLifecycle(fixture: ContractGround, traits: ContractTraits): void {
  describe("guest lifecycle", () => {
    if (traits.inVsphere !== true) {
      test("reports a domain's lifecycle events in order", async () => {
        const name = "eventful";
        const events: LifecycleEvent["change"][] = [];
        const gone = Promise.withResolvers<void>();
        const stop = await fixture.hypervisor.onLifecycle((event) => {
          if (event.domain !== name) return;
          events.push(event.change);
          if (event.change === "undefined") gone.resolve();
        });
        await fixture.perform({ kind: "define-domain", domain: name, xml: fixture.host.guestXml(name) });
        await fixture.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
        await fixture.perform({ kind: "suspend-domain", domain: name });
        await fixture.perform({ kind: "resume-domain", domain: name });
        await fixture.remove(name);
        await gone.promise;
        stop();
        // QEMU also reports a resume at start, so only the order of the events is checked, not their number.
        const positions = ["defined", "started", "suspended", "resumed", "stopped", "undefined"].map((change) =>
          events.lastIndexOf(change as LifecycleEvent["change"]),
        );
        expect(positions).toEqual(positions.toSorted((left, right) => left - right));
        expect(positions).not.toContain(-1);
      });
    }

    test("a guest that ignores the shutdown request is destroyed after the timeout, and not before", async () => {
      const name = "deaf";
      await fixture.perform({ kind: "define-domain", domain: name, xml: fixture.host.guestXml(name, { deaf: true }) });
      await fixture.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
      const began = performance.now();
      await fixture.perform({ kind: "shutdown-domain", domain: name, timeoutMs: 400 });
      const tookMs = performance.now() - began;
      expect(inWords(await fixture.domainNamed(name))).toBe("off");
      if (!traits.guestsPowerOff) expect(tookMs).toBeGreaterThan(399);
      await fixture.perform({ kind: "undefine-domain", domain: name });
    });

    test("a shutdown step ends as soon as the guest has stopped, without waiting for the timeout", async () => {
      const name = "obedient";
      await fixture.perform({ kind: "define-domain", domain: name, xml: fixture.host.guestXml(name, { deaf: true }) });
      await fixture.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
      const began = performance.now();
      const shutdown = fixture.perform({ kind: "shutdown-domain", domain: name, timeoutMs: 600_000 });
      // Simulates the guest powering off: the waiting code cannot distinguish that from a destroy.
      await fixture.perform({ kind: "destroy-domain", domain: name });
      await shutdown;
      expect(performance.now() - began).toBeLessThan(20_000);
      expect(inWords(await fixture.domainNamed(name))).toBe("off");
      await fixture.perform({ kind: "undefine-domain", domain: name });
    });

    if (!traits.guestsPowerOff) {
      test("with askOnly, a guest that ignores the shutdown request is not destroyed", async () => {
        const name = "asked";
        await fixture.perform({
          kind: "define-domain",
          domain: name,
          xml: fixture.host.guestXml(name, { deaf: true }),
        });
        await fixture.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
        const step = stepOf({ kind: "shutdown-domain", domain: name, timeoutMs: 200, askOnly: true });
        await expect(fixture.hypervisor.perform(step)).rejects.toMatchObject({ code: "ABORTED" });
        expect(inWords(await fixture.domainNamed(name))).toBe("running");
        await fixture.perform({ kind: "suspend-domain", domain: name });
        await expect(fixture.hypervisor.perform(step)).rejects.toMatchObject({ code: "ABORTED" });
        expect(inWords(await fixture.domainNamed(name))).toBe("paused");
        await fixture.remove(name);
      });

      test("an abort ends the wait for a shutdown immediately, and does not destroy the guest", async () => {
        const name = "aborted";
        await fixture.perform({
          kind: "define-domain",
          domain: name,
          xml: fixture.host.guestXml(name, { deaf: true }),
        });
        await fixture.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
        const aborted = fixture.hypervisor.perform(
          stepOf({ kind: "shutdown-domain", domain: name, timeoutMs: 60_000 }),
          AbortSignal.timeout(50),
        );
        await expect(aborted).rejects.toMatchObject({ code: "ABORTED" });
        expect(inWords(await fixture.domainNamed(name))).toBe("running");
        await fixture.remove(name);
      });
    }

    test("a state-only poll reports current states, including those of new domains", async () => {
      const stateNow = async (name: string) => {
        const { domains } = await fixture.hypervisor.observe({ brief: true });
        return domains.find((domain) => domain.name === name)?.state ?? "absent";
      };
      await fixture.hypervisor.observe();
      expect(await stateNow("brief")).toBe("absent");
      await fixture.perform({ kind: "define-domain", domain: "brief", xml: fixture.host.guestXml("brief") });
      expect(await stateNow("brief")).toBe("shutoff");
      await fixture.perform({ kind: "start-domain", domain: "brief", paused: true, discardSave: false });
      expect(await stateNow("brief")).toBe("paused");
      await fixture.remove("brief");
      expect(await stateNow("brief")).toBe("absent");
    });

    if (traits.inCloud !== true) {
      test("a state-only poll after a step reports the step's changes, including autostart", async () => {
        const domain = "brief-flags";
        const autostartNow = async () => {
          const { domains } = await fixture.hypervisor.observe({ brief: true });
          return domains.find(({ name }) => name === domain)?.autostart;
        };
        await fixture.perform({ kind: "define-domain", domain, xml: fixture.host.guestXml(domain) });
        expect(await autostartNow()).toBe(false);
        await fixture.perform({ kind: "set-domain-autostart", domain, autostart: true });
        expect(await autostartNow()).toBe(true);
        await fixture.perform({ kind: "set-domain-autostart", domain, autostart: false });
        expect(await autostartNow()).toBe(false);
        await fixture.perform({ kind: "undefine-domain", domain });
      });
    }

    test("wake-domain is rejected for a guest that is off, and succeeds for a running guest", async () => {
      const name = "sleepless";
      await fixture.perform({ kind: "define-domain", domain: name, xml: fixture.host.guestXml(name) });
      const readState = async () => inWords(await fixture.domainNamed(name));
      expect(await fixture.outcomeOf({ kind: "wake-domain", domain: name }, readState)).toBe("OPERATION_INVALID");
      await fixture.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
      expect(await fixture.outcomeOf({ kind: "wake-domain", domain: name }, readState)).toBe("running");
      await fixture.remove(name);
    });
  });
}
