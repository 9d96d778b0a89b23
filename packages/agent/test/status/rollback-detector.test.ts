import { describe, expect, it } from "vitest";
import { RollbackDetector } from "../../src/status/peer-status/rollback-detector.ts";
import { deliver, hostContext, peer } from "../core/host-context.ts";

function detector() {
  const context = hostContext("h1");
  const rollbacks = new RollbackDetector({ ...context, store: { diskId: "own", commit: 5 } });
  const report = (host: string, id: string, ...commits: number[]) => {
    for (const commit of commits)
      deliver(rollbacks, host, { kind: "troubles", disk: { id, commit }, host: [], guests: [] });
  };
  return { ...context, rollbacks, report };
}

describe("a peer whose commit index goes down", () => {
  it("raises one alarm, is notified, and is still reported after it has caught up", () => {
    const { rollbacks, report, logged, sent } = detector();
    report("h2", "a", 10, 10, 90);
    expect(logged).toEqual([]);
    report("h2", "a", 40, 41, 200);
    expect(logged.map(({ code }) => code)).toEqual(["DISK_SET_BACK"]);
    expect(sent[0]).toEqual({ to: "h2", notice: { kind: "set-back", disk: { id: "a", commit: 90 } } });
    expect(rollbacks.problems).toEqual([expect.stringMatching(/^h2 was rolled back/)]);
  });

  it("is not reported if a clone sent the lower index", () => {
    const { rollbacks, report, peers } = detector();
    report("h2", "a", 9, 3);
    peers.push(peer("h2", { twins: ["192.0.2.2", "192.0.2.3"] }));
    rollbacks.tick();
    expect(rollbacks.problems).toEqual([]);
  });

  it("is no longer reported once it has a new store or has left the fleet", () => {
    const { rollbacks, report } = detector();
    for (const host of ["h2", "h3"]) report(host, "a", 9, 3);
    report("h2", "b", 1);
    expect(rollbacks.problems.map((text) => text.slice(0, 2))).toEqual(["h3"]);
    rollbacks.onMembersChanged(new Set(["h2"]));
    expect(rollbacks.problems).toEqual([]);
  });
});
