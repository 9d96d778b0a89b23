import type { LifecycleEvent } from "@berth/drivers/hypervisor";
import { describe, expect, test } from "vitest";
import { type ContractGround, type ContractTraits, stepOf } from "../../../../test/support/drivers/contract-host.ts";
import { inWords } from "../../../../test/support/drivers/domain-words.ts";

export function testLives(ground: ContractGround, traits: ContractTraits): void {
  describe("guest lifecycle", () => {
    if (traits.inVsphere !== true) {
      test("reports a domain's lifecycle events in order", async () => {
        const name = "eventful";
        const heard: LifecycleEvent["change"][] = [];
        const gone = Promise.withResolvers<void>();
        const stop = await ground.hypervisor.onLifecycle((event) => {
          if (event.domain !== name) return;
          heard.push(event.change);
          if (event.change === "undefined") gone.resolve();
        });
        await ground.perform({ kind: "define-domain", domain: name, xml: ground.host.guestXml(name) });
        await ground.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
        await ground.perform({ kind: "suspend-domain", domain: name });
        await ground.perform({ kind: "resume-domain", domain: name });
        await ground.remove(name);
        await gone.promise;
        stop();
        // QEMU also reports a resume at start, so only the order of the events is checked, not their number.
        const told = ["defined", "started", "suspended", "resumed", "stopped", "undefined"].map((change) =>
          heard.lastIndexOf(change as LifecycleEvent["change"]),
        );
        expect(told).toEqual(told.toSorted((left, right) => left - right));
        expect(told).not.toContain(-1);
      });
    }

    test("a guest that ignores the shutdown request is destroyed after the timeout, and not before", async () => {
      const name = "deaf";
      await ground.perform({ kind: "define-domain", domain: name, xml: ground.host.guestXml(name, { deaf: true }) });
      await ground.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
      const began = performance.now();
      await ground.perform({ kind: "shutdown-domain", domain: name, timeoutMs: 400 });
      const tookMs = performance.now() - began;
      expect(inWords(await ground.domainNamed(name))).toBe("off");
      if (!traits.guestsPowerOff) expect(tookMs).toBeGreaterThan(399);
      await ground.perform({ kind: "undefine-domain", domain: name });
    });

    test("a shutdown step ends as soon as the guest has stopped, without waiting for the timeout", async () => {
      const name = "obedient";
      await ground.perform({ kind: "define-domain", domain: name, xml: ground.host.guestXml(name, { deaf: true }) });
      await ground.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
      const began = performance.now();
      const shutdown = ground.perform({ kind: "shutdown-domain", domain: name, timeoutMs: 600_000 });
      // Simulates the guest powering off: the waiting code cannot distinguish that from a destroy.
      await ground.perform({ kind: "destroy-domain", domain: name });
      await shutdown;
      expect(performance.now() - began).toBeLessThan(20_000);
      expect(inWords(await ground.domainNamed(name))).toBe("off");
      await ground.perform({ kind: "undefine-domain", domain: name });
    });

    if (!traits.guestsPowerOff) {
      test("with askOnly, a guest that ignores the shutdown request is not destroyed", async () => {
        const name = "asked";
        await ground.perform({ kind: "define-domain", domain: name, xml: ground.host.guestXml(name, { deaf: true }) });
        await ground.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
        const step = stepOf({ kind: "shutdown-domain", domain: name, timeoutMs: 200, askOnly: true });
        await expect(ground.hypervisor.perform(step)).rejects.toMatchObject({ code: "ABORTED" });
        expect(inWords(await ground.domainNamed(name))).toBe("running");
        await ground.perform({ kind: "suspend-domain", domain: name });
        await expect(ground.hypervisor.perform(step)).rejects.toMatchObject({ code: "ABORTED" });
        expect(inWords(await ground.domainNamed(name))).toBe("paused");
        await ground.remove(name);
      });

      test("an abort ends the wait for a shutdown immediately, and does not destroy the guest", async () => {
        const name = "aborted";
        await ground.perform({ kind: "define-domain", domain: name, xml: ground.host.guestXml(name, { deaf: true }) });
        await ground.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
        const aborted = ground.hypervisor.perform(
          stepOf({ kind: "shutdown-domain", domain: name, timeoutMs: 60_000 }),
          AbortSignal.timeout(50),
        );
        await expect(aborted).rejects.toMatchObject({ code: "ABORTED" });
        expect(inWords(await ground.domainNamed(name))).toBe("running");
        await ground.remove(name);
      });
    }

    test("a brief poll reports current states, including those of new domains", async () => {
      const stateNow = async (name: string) => {
        const { domains } = await ground.hypervisor.observe({ brief: true });
        return domains.find((domain) => domain.name === name)?.state ?? "absent";
      };
      await ground.hypervisor.observe();
      expect(await stateNow("brief")).toBe("absent");
      await ground.perform({ kind: "define-domain", domain: "brief", xml: ground.host.guestXml("brief") });
      expect(await stateNow("brief")).toBe("shutoff");
      await ground.perform({ kind: "start-domain", domain: "brief", paused: true, discardSave: false });
      expect(await stateNow("brief")).toBe("paused");
      await ground.remove("brief");
      expect(await stateNow("brief")).toBe("absent");
    });

    if (traits.inCloud !== true) {
      test("a brief poll after a step reports the step's changes, including autostart", async () => {
        const domain = "brief-flags";
        const autostartNow = async () => {
          const { domains } = await ground.hypervisor.observe({ brief: true });
          return domains.find(({ name }) => name === domain)?.autostart;
        };
        await ground.perform({ kind: "define-domain", domain, xml: ground.host.guestXml(domain) });
        expect(await autostartNow()).toBe(false);
        await ground.perform({ kind: "set-domain-autostart", domain, autostart: true });
        expect(await autostartNow()).toBe(true);
        await ground.perform({ kind: "set-domain-autostart", domain, autostart: false });
        expect(await autostartNow()).toBe(false);
        await ground.perform({ kind: "undefine-domain", domain });
      });
    }

    test("wake-domain is rejected for a guest that is off, and succeeds for a running guest", async () => {
      const name = "sleepless";
      await ground.perform({ kind: "define-domain", domain: name, xml: ground.host.guestXml(name) });
      const look = async () => inWords(await ground.domainNamed(name));
      expect(await ground.outcomeOf({ kind: "wake-domain", domain: name }, look)).toBe("OPERATION_INVALID");
      await ground.perform({ kind: "start-domain", domain: name, paused: false, discardSave: false });
      expect(await ground.outcomeOf({ kind: "wake-domain", domain: name }, look)).toBe("running");
      await ground.remove(name);
    });
  });
}
