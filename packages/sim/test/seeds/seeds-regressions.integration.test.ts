import { test } from "vitest";
import { expectNoViolation } from "./seed-suite.ts";

/** The older seeds were found before `--mixed` drew these options, which would change their course. */
const laterOptions = { standbys: false, memory: false, guestJobs: false };

test.each([
  [
    4100,
    "a host that restarted twice could not take over its own claim, because a voter had missed the incarnation in between",
  ],
  [4374, "a manually started guest that policy wants down stayed suspended forever"],
  [7792, "the owner of a stuck guest process retried the resume twice a second forever, without reporting it"],
  [9264, "a guest was not restarted"],
  [13041, "two claims that each reached one voter made all hosts wait for a nonexistent owner"],
  [15993, "one voter's fence, copied to all voters, allowed a failover from a host whose lease was still valid"],
  [16132, "one voter's fence, copied to all voters, allowed a failover from a host whose lease was still valid"],
  [43961, "the oracle counted a reply that arrived after its renewal had expired"],
  [61029, "a host rechecked its former claim every two seconds forever, because its own voter had missed it"],
  [
    89526,
    "a guest that was released and then started manually waited forever for a destination that could not take it",
  ],
  [209810, "a new voter that was off when the others were activated never got its copy"],
  [402358, "the oracle ignored that a resume requested before a host suspension takes effect when the host wakes"],
  [4706, "a host evaluated a guest before recording its own claim, claimed it again, and destroyed it as lost"],
  [1379, "an agent that restarted immediately on a wiped disk forgot that it had to stop its guests first"],
  [41229, "the simulator let a killed agent write after the next one had read"],
  [71370, "a change to a powered-off voter counted as complete because the previous set's lease was still valid"],
  [
    1390,
    "a suspend by the agent that hung for eight seconds was attributed to an operator, and the guest stayed paused",
  ],
  [10205, "a copy that its storage had fenced was resumed every four seconds forever"],
  [54, "the oracle expected a guest in gossip mode to keep its memory while its host was partitioned"],
  [973, "the oracle expected a guest to keep its memory although its storage was unreachable for minutes"],
  [20114, "the oracle expected a clone to fence its original from the disks"],
  [21124, "after a change to quorum mode, every host waited for the guest's former owner in gossip mode"],
  [19120, "the oracle treated a manual start under the host's former claim as legitimate"],
  [38210, "a host that the voters named as owner kept a paused copy, and neither claimed nor released it"],
  [32836, "a claim from before a quorum reset outranked one from after it"],
  [46104, "two hosts whose claims had each reached one voter waited for each other"],
  [59823, "the oracle attributed a guest to the clone after the original had lost its disk"],
  [39233, "suspends that hung during an agent restart were attributed to an operator, and the guests stayed paused"],
])("the guarantees hold for seed %i (regression: %s)", (seed) => {
  expectNoViolation(seed);
});

test.each([
  [561, "the oracle did not know that an incarnation older than the known one is fenced"],
  [697, "a host could not take over from its clone, because its own lagging voter replied first"],
])("the guarantees hold for seed %i with a cloned host (regression: %s)", (seed) => {
  expectNoViolation(seed, { rare: true });
});

test("the guests of a permanently lost host fail over although one of two voters missed its restart (seed 2085)", () => {
  expectNoViolation(2085, { lasting: true });
});

test.each([
  [1594, "the quorum was never reset, because every voter's disk was lost"],
  [61853, "a fenced host waited forever for a resume from an earlier agent run, and never started a new incarnation"],
  [63262, "the oracle forgot a quorum reset when another voter change followed it"],
  [63300, "a guest removed from policy ran twice after an operator started it on a second host"],
  [69987, "the simulated operator reset the quorum on a host that had lost the claims, ignoring the suggested host"],
  [72600, "the oracle applied a mode change to a guest that was not in policy"],
  [72876, "a guest that stopped during a change to gossip mode and back never released the claim on its UUID"],
  [74451, "a renamed guest started before its owner under the old name was fenced from its disk"],
  [63640, "a guest that stopped in gossip mode never released the claim on its UUID"],
])("the guarantees hold for seed %i with manual actions (regression: %s)", (seed) => {
  expectNoViolation(seed, { people: true });
});

test.each([
  [977, "a hold of a guest, ordered during its migration, kept the destination from claiming the complete copy"],
  [1053, "a fenced owner recorded its guest's disks under the epoch of its successor"],
  [1288, "a restarted agent gave up a guest in gossip mode in favor of a dead host's copy"],
  [1448, "a restarted agent gave up a guest in gossip mode before it had listed its own guests"],
  [1594, "the oracle waited for a record that was lost with every voter"],
  [1624, "a paused guest in gossip mode was destroyed for a later claim that had long been withdrawn"],
  [3024, "the oracle expected a lease to outlast its incarnation"],
  [4673, "the oracle expected a voter to extend a grant that had expired"],
  [101306, "the oracle learned too late that a host had become ready"],
  [102279, "an agent that restarted as policy left gossip mode suspended its own copy"],
  [103004, "a guest that had just failed over yielded in gossip mode to its dead host's last report"],
  [104507, "a guest ran past the lease of a host that had not learned of its adoption"],
  [105531, "the oracle expected a start without the record that the register named"],
  [107303, "the oracle expected a renewal before the new agent's run number was durable"],
  [109164, "the oracle mistook a stale copy for a current one because a hung resume had taken effect"],
  [109652, "the oracle ignored that the dead-man was stopped when it should have confirmed a guest's termination"],
  [110089, "the oracle saw no reason for a fence over a guest that had run in gossip mode"],
  [111887, "the oracle expected garbage collection to consult both machines of a cloned identity"],
  [102848, "an interrupted profile change was completed only after the leases had expired"],
])("the guarantees hold for mixed seed %i (regression: %s)", (seed) => {
  // These seeds were found before commands were drawn, which would change their course.
  expectNoViolation(seed, { mixed: true, commands: false, ...laterOptions });
});

test("a claim made in gossip mode is not mistaken for the voters' claim, which would cause a livelock", () => {
  expectNoViolation(5081, { people: true, maintenance: true });
});

/** The options that were forced when a seed was found. */
const forced: Record<number, object> = {
  2064: { replicas: true, stores: true },
  410180: { data: true },
  410214: { data: true },
  421034: { data: true },
  420636: { data: true },
  5239: { guestJobs: true },
};

test.each([
  [200234, "a claim and a verification of a fenced owner's value triggered each other without a pause"],
  [201131, "the simulated dead-man sent no heartbeat while it starved the watchdog, unlike the real one"],
  [202042, "the oracle expected leases while the only voter's slow disk delayed a change of profile"],
  [200986, "a replica was demoted between its promotion for a start and the start"],
  [202304, "a restarted agent refused the fence-peer handler before it knew that the guest was running"],
  [201360, "a host replaced its definition, which named an unrecorded overlay, with the recorded one"],
  [201491, "a host replaced its definition, which named an unrecorded overlay, with the recorded one"],
  [300415, "after a quorum reset, the oracle forgot a record that a host had only in memory"],
  [500308, "the oracle expected a host without a policy to discard its stale replica"],
  [500433, "hosts that refused to start below an overlay passed the guest around, and never to the one that could"],
  [510103, "a host without a quorum stopped a guest in gossip mode for hosts that had long been dead"],
  [410214, "the oracle took a paused start, which was destroyed before it executed, for an ignored stop"],
  [410180, "the oracle did not know that an operator had accepted other data"],
  [510684, "the oracle missed a second quorum reset that had the number of the first"],
  [520250, "the oracle forgot that a killed guest had been frozen with requests in the kernel"],
  [420636, "a guest that had just migrated stayed paused after a lost lease until its first record was written"],
  [421034, "a guest that had left policy was no longer recorded, and later started from older data"],
  [240147891, "the oracle expected a voter with a slow disk to keep its own lease through a change of profile"],
  [240147802, "the destination destroyed a renamed guest after its migration, for a conflict that was long over"],
  [128741751, "a stalled host reported the storage as reachable throughout an outage that it had missed"],
  [128742079, "a simulated migration forgot that an operator had suspended the guest"],
  [474492302, "the oracle learned of a change of profile only when the voter's slow disk had stored the seal"],
  [474494297, "the oracle forgot a drain that directly followed the end of another"],
  [474494630, "a restarted agent that had lost its last record released a guest without recording its shutdown"],
  [
    474494904,
    "after a manual start elsewhere, the simulated Ceph client never took its lock back, and so was not fenced",
  ],
  [474494696, "the adoption of a stopped guest never ended, because the voters refuse its claim"],
  [474497859, "the oracle applied the deadline of quorum mode to a guest that had changed to gossip mode"],
  [
    474498342,
    "the oracle applied a change to quorum mode that the owner never saw, because the guest then left policy",
  ],
  [474499818, "a disk that was missing when it was first recorded was never inspected again"],
  [474502473, "the oracle judged a suspend that had waited behind a slow disk by the time of its call"],
  [474502845, "the oracle expected a manually suspended guest to leave a host that kept its lease over UDP"],
  [474503172, "after a partition, a host destroyed a guest for a host whose outdated advert still matched its class"],
  [2064, "the oracle dated a start that had waited for its storage by the call to the hypervisor"],
  [5239, "a start restored an older definition while the agent was still recording the newer one after a reboot"],
])("the guarantees hold for mixed seed %i with all draws (regression: %s)", (seed) => {
  expectNoViolation(seed, { mixed: true, ...laterOptions, ...forced[seed] });
});

test.each([
  [78916664, "after gossip mode, an owner still took another host's claim from that mode for the current one"],
  [192376390, "a host whose copy of a job was damaged ended that job's pause"],
  [192376428, "a second host withdrew a job with the same id, which ended the first host's pause"],
  [192376511, "a second host withdrew a job with the same id, which left the first host's step half done"],
  [78916657, "a plan reserved memory for a guest that its last host could not start"],
  [78916635, "the oracle expected a host without free memory to replace a suspended manual copy"],
  [78917460, "the oracle expected a job to resume the copy of a silent host in gossip mode"],
  [78918692, "the oracle expected jobs to end although a damaged file and a lost host had left no majority"],
  [738819508, "after a quorum reset, a lost claim outranked the new owner's, which then recorded nothing"],
])("the guarantees hold for mixed seed %i with standbys, memory and jobs (regression: %s)", (seed) => {
  expectNoViolation(seed, { mixed: true });
});

test("a guest that was handed to a host without enough memory does not keep a smaller one from starting there", () => {
  expectNoViolation(754855915, { mixed: true, resets: true });
});

test.each([
  [692786095, "the oracle allowed no new incarnation to a wiped host that one voter takes for another machine"],
  [328122841, "a restored copy was suspended instead of adopted, because its deleted guest was still being released"],
  [328122978, "a reinstalled host never learned of its own fenced claim, and waited for the report of a lost host"],
  [328123249, "the oracle expected a takeover of a lost host's job, although its guest's claim was forgotten"],
  [328123665, "the oracle expected jobs to end although a wiped disk, a damaged file and a lost host left no majority"],
  [328124447, "the oracle expected the start of a restored guest whose host had died before claiming it"],
  [328125272, "a plan reserved memory for a guest in gossip mode on its last host, which no longer matched its class"],
  [328126074, "the oracle expected a voter that was powering off to know of a host that had booted in the same second"],
  [328127855, "an unconfirmed stop of a deleted guest surfaced at its successor's first claim"],
  [121485949, "a repeated ballot raised the serial of an unconfirmed stop, which then outlasted its guest's deletion"],
  [378597287, "a voter left the quorum to another that still made a rebooted host wait for its former lease"],
  [537785506, "the oracle took a domain that an operator had just restored for the memory of the deleted guest"],
  [127305133, "a host started a guest in gossip mode under a claim from before its boot, which another host ignored"],
])("the guarantees hold for seed %i with the options of a release (regression: %s)", (seed) => {
  expectNoViolation(seed, { mixed: true, offlineChanges: true, names: true, site: true });
});

test("a rollback keeps the firmware state that a guest wrote before its last record was lost (seed 884154274)", () => {
  expectNoViolation(884154274, { data: true, names: true, succession: true });
});
