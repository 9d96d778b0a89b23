import { seedDisk, writeXml } from "@berth/domain-xml";
import { expect, it } from "vitest";
import { runningWork } from "../src/guest-running.ts";

function changes(before: string, after: string, seed = writeXml(seedDisk("web"))) {
  const xml = (macs: string) => {
    const nics = [...macs].map(
      (last) => `<interface type='bridge'><mac address='52:54:00:00:00:0${last}'/></interface>`,
    );
    return `<domain><name>web</name><devices>${seed}${nics.join("")}</devices></domain>`;
  };
  const [from, to] = [xml(before), xml(after)];
  const { steps, pending } = runningWork({ domain: "web", from, last: from, to, active: from, tried: {} });
  return { live: steps.length, pending: pending.length };
}

it("leaves a running guest the interface that cloud-init has configured until the next start", () => {
  expect(changes("1", "2")).toEqual({ live: 0, pending: 2 });
  expect(changes("13", "24")).toEqual({ live: 2, pending: 2 });
});

it("adds, removes and replaces other interfaces live", () => {
  expect(changes("1", "12")).toEqual({ live: 1, pending: 0 });
  expect(changes("12", "2")).toEqual({ live: 1, pending: 0 });
  expect(changes("1", "2", "")).toEqual({ live: 2, pending: 0 });
});
