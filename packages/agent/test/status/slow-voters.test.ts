import { expect, test } from "vitest";
import { fakeAgent } from "../../../../test/support/fake-agent.ts";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import { createAgentMetrics } from "../../src/api/agent-metrics.ts";
import { obstaclesOf } from "../../src/status/views/runs-nowhere.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

/** h2 answers slowly. `answerMs` is the time of the quorum. */
function snapshotWith(db1: "h3" | null, answerMs: number) {
  const built = buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { web1: "h1", db1 } });
  const ballots = { answerMs, slowVoters: [{ host: "h2", answerMs: 1_240 }], begun: 7, resent: 2, expired: 1 };
  return { ...built, claims: { ...built.claims, ballots } };
}

test("a slow voter is a note while all guests run", () => {
  const { findings, lease } = statusItem(snapshotWith("h3", 0), []);
  expect(lease.slow_voters).toEqual([{ host: "h2", answer_seconds: 1.2 }]);
  expect(findings).toMatchObject([
    { code: "SLOW_VOTERS", level: "note", needs_look: false, lines: ["h2 takes 1.2 s to answer h1"] },
  ]);
});

test("a slow voter needs attention while a guest waits, and is that guest's obstacle on every host", () => {
  const snapshot = snapshotWith(null, 1_240);
  expect(statusItem(snapshot, []).findings).toContainEqual(
    expect.objectContaining({ code: "SLOW_VOTERS", level: "today", headline: "The voter h2 answers slowly" }),
  );
  const obstacles = obstaclesOf(snapshot, "db1");
  expect(obstacles.flatMap(({ hosts }) => hosts)).toEqual(["h1", "h2", "h3"]);
  for (const { why } of obstacles) expect(why).toContain("claims wait for the slow voter h2");
});

test("a slow voter that the quorum does not need is no obstacle", () => {
  expect(JSON.stringify(obstaclesOf(snapshotWith(null, 0), "db1"))).not.toContain("slow");
});

test("the metrics name a slow voter until it is fast again, and count ballots", async () => {
  let snapshot = snapshotWith(null, 1_240);
  const metrics = createAgentMetrics(fakeAgent(() => snapshot));
  const slow = await metrics.text();
  expect(slow).toContain('berth_slow_voter_seconds{voter="h2"} 1.24\n');
  expect(slow).toContain("berth_ballot_answer_seconds 1.24\n");
  snapshot = { ...snapshot, claims: { ...snapshot.claims, ballots: { ...snapshot.claims.ballots, slowVoters: [] } } };
  const fast = await metrics.text();
  expect(fast).not.toContain("berth_slow_voter_seconds{");
  expect(fast).toContain('berth_ballots_total{event="resent"} 2\n');
});
