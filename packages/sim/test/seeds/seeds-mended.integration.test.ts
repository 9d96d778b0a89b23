import { expect, test } from "vitest";
import { describeFailure, runSeed, shorten } from "../../src/seeds/seed-run.ts";

test.each([
  [
    4100,
    "a host that restarted twice, where a voter had missed the incarnation in between, could not take over from itself",
  ],
  [4374, "a guest started by hand that policy wants down stayed suspended for ever"],
  [7792, "the owner of a guest whose process is stuck resumed it twice a second for ever and told no host"],
  [9264, "a guest was not brought back"],
  [13041, "two claims that each reached one voter made everybody wait for an owner that was none"],
  [15993, "a fence of one voter, copied to all, let others take over from a host whose lease ran on"],
  [16132, "a fence of one voter, copied to all, let others take over from a host whose lease ran on"],
  [43961, "the oracle took an answer that came when its renewal was over for a lease"],
  [61029, "a host asked about its own former claim every two seconds for ever, because its own voter had missed it"],
  [89526, "a guest that was handed over and started by hand again waited for ever for an heir that could not have it"],
  [209810, "a new voter that was off when the others were activated never got its copy"],
  [402358, "the oracle did not know that a resume ordered before a sleep lands when the host wakes"],
  [
    4706,
    "a host looked at a guest before it took note of its own claim, claimed it again, took that for a loss and destroyed it",
  ],
  [1379, "an agent on a wiped disk that was restarted at once forgot that its guests had to go first"],
  [41229, "the simulator let a killed agent write after the next one had read"],
  [71370, "a change to a voter that was off was taken for complete because the lease of the set before ran on"],
  [1390, "a suspend of the agent that hung for eight seconds was taken for an operator's, and the guest stayed paused"],
  [10205, "a copy that its storage had shut out was resumed every four seconds for ever"],
  [54, "the oracle asked for the memory of a guest that was in gossip mode while its host was cut off"],
  [973, "the oracle asked for the memory of a guest whose storage was away for minutes"],
  [20114, "the oracle asked that the copy of a host keep that host from the disks"],
  [21124, "every host waited for one that had owned the guest in gossip mode, after policy had turned to quorum"],
  [19120, "the oracle took a guest that was started by hand under its host's former claim for rightful"],
  [
    38210,
    "a host kept a paused copy that the voters named it for, and neither claimed it nor let another host have it",
  ],
  [32836, "a claim from before a new voter set was founded outranked one from after it"],
  [46104, "two hosts whose claims had reached one voter each named one another, and waited"],
  [59823, "the oracle took a guest for the copied disk's alone after its own host had lost its disk"],
  [39233, "suspends that hung while the agent restarted were taken for an operator's, and the guests stayed paused"],
])("the promise holds in the fleet of seed %i, where once %s", (seed) => {
  const failure = runSeed(seed);
  if (failure !== undefined) expect.fail(describeFailure(shorten(failure), `npm run sim -- --seed ${seed}`));
});

test.each([
  [561, "the oracle did not know that an incarnation older than the known one is fenced"],
  [697, "a host could not take over from a copy of itself, because its own lagging voter answered first"],
])("the promise holds in the fleet of seed %i with a copied disk, where once %s", (seed) => {
  const failure = runSeed(seed, { rare: true });
  if (failure !== undefined) expect.fail(describeFailure(shorten(failure), `npm run sim -- --seed ${seed} --rare`));
});

test("the guests of a host that is gone for good go on although one of two voters missed that it had been restarted (seed 2085)", () => {
  const failure = runSeed(2085, { lasting: true });
  if (failure !== undefined) expect.fail(describeFailure(shorten(failure), "npm run sim -- --seed 2085 --lasting"));
});

test.each([
  [1594, "no new voter set was founded, because the disk of every voter was lost"],
  [
    61853,
    "a fenced host waited for ever for a resume that its agent's earlier life had ordered, and could not begin anew",
  ],
  [63262, "the oracle forgot a new voter set when the next one followed it"],
  [63300, "a dropped guest that an operator started on a second host ran there too"],
  [
    69987,
    "the simulated operator founded a new voter set on a host that had forgotten the claims, though told where to",
  ],
  [72600, "the oracle took the mode of a guest that policy did not promise for its own"],
  [72876, "a guest that stopped while policy turned to gossip mode and back kept its UUID at the voters for good"],
  [74451, "a renamed guest started before the host that had it under its old name was kept from its disk"],
  [63640, "a guest that stopped in gossip mode kept its UUID at the voters for good"],
])("the promise holds in the fleet of seed %i, which people use, where once %s", (seed) => {
  const failure = runSeed(seed, { people: true });
  if (failure !== undefined) expect.fail(describeFailure(shorten(failure), `npm run sim -- --seed ${seed} --people`));
});

test.each([
  [977, "a hold of a guest, ordered during its migration, kept the destination from claiming the complete copy"],
  [1053, "a fenced owner recorded its guest's disks under the epoch of its successor"],
  [1288, "a restarted agent gave up a guest in gossip mode for the copy of a dead host"],
  [1448, "it did so before it had listed its own guests"],
  [1594, "the oracle waited for a record that was lost with every voter"],
  [1624, "a paused guest in gossip mode was destroyed for a later claim that had long been withdrawn"],
  [3024, "the oracle expected a lease to outlast its incarnation"],
  [4673, "the oracle expected a voter to extend a grant that had run out"],
  [101306, "the oracle heard too late that a host had become ready"],
  [102279, "an agent that restarted as policy left gossip mode suspended its own copy"],
  [103004, "a guest that had just failed over yielded in gossip mode to its dead host's last report"],
  [104507, "a guest ran past the lease of a host that had not learned of its adoption"],
  [105531, "the oracle expected a start without the record that the register named"],
  [107303, "the oracle expected a renewal before the new agent's run number was durable"],
  [109164, "the oracle took a stale copy for a current one because a hung resume had landed"],
  [109652, "the oracle forgot that the dead-man was stopped while it should have confirmed an end"],
  [110089, "the oracle saw no reason for a fence over a guest that had run in gossip mode"],
  [111887, "the oracle expected collection to ask both machines of a cloned identity"],
  [102848, "an interrupted profile change was completed only after the leases had expired"],
])("the guarantees hold in the mixed fleet of seed %i, where once %s", (seed) => {
  const failure = runSeed(seed, { mixed: true });
  if (failure !== undefined) expect.fail(describeFailure(shorten(failure), `npm run sim -- --seed ${seed} --mixed`));
});

test("a claim made in gossip mode does not pass for the one at the voters, which was then repeated without end", () => {
  expect(runSeed(5081, { people: true, maintenance: true })).toBeUndefined();
});
