import type { NetworkPromise, ObservedNetwork, Outcome } from "@berth/model";
import { expect, it } from "vitest";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { oneHost } from "../../../../test/support/snapshot-builder.ts";
import type { PassReport } from "../../src/converge/pass-report.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";
import { promiseItems } from "../../src/status/views/promise-items.ts";

/** The state that `berth get promises` shows for a network whose goal in the last convergence run was "active". */
function shownState(type: NetworkPromise["type"], outcome: Outcome, change: Partial<AgentSnapshot>) {
  const promise = { ...guestPromise("default"), kind: "network", type } as NetworkPromise;
  const report = { name: "default", kind: "network", here: "active", outcome, reason: "", pending: [] };
  const lastPass = { startedAt: "2026-05-17T11:59:00Z", durationSeconds: 1, promises: [report] };
  const policy = { ...oneHost().policy, promises: [promise] };
  return promiseItems(oneHost({ policy, lastPass: lastPass as unknown as PassReport, ...change }))[0]?.now;
}

function observed(...actives: boolean[]): Partial<AgentSnapshot> {
  const networks = actives.map(
    (active): ObservedNetwork => ({ name: "default", uuid: "5e1d", active, persistent: true, autostart: true }),
  );
  return { observation: { ageMs: 0, what: { domains: [], networks } } };
}

it("shows a promised network's observed state, not its goal state", () => {
  expect(shownState("kvm_net", "kept", observed(true))).toBe("active");
  expect(shownState("kvm_net", "failed", observed(false))).toBe("inactive");
  expect(shownState("kvm_net", "kept", observed(false))).toBe("inactive");
  expect(shownState("kvm_net", "failed", observed())).toBe("absent");
});

it("shows a vSphere network as active only after a successful convergence run", () => {
  expect(shownState("esx_net", "kept", observed())).toBe("active");
  expect(shownState("esx_net", "failed", observed())).toBe("unknown");
});
