/**
 * Runs one host in its own process, for tests that stop or kill it: `node peer-process.ts CONFIG-JSON`. Prints one line
 * of JSON when it listens, reads member lists from stdin, and runs until it is killed or stdin closes.
 */
import { createInterface } from "node:readline";
import { createHostKey } from "../../src/identity/host-key.ts";
import { Libp2pNetwork } from "../../src/libp2p-network.ts";
import { productionInternals } from "../../src/peer-internals.ts";
import type { Member } from "../../src/peer-network.ts";

const { self, fenceMs, beatPeersMax } = JSON.parse(process.argv[2] ?? "{}") as {
  self: string;
  fenceMs: number;
  beatPeersMax?: number;
};
const key = await createHostKey();
const network = new Libp2pNetwork(
  { fleet: "test", self, key, members: [], listen: ["/ip4/127.0.0.1/tcp/0"], fenceMs },
  { ...productionInternals, resolve: async () => [], ...(beatPeersMax !== undefined && { beatPeersMax }) },
);
// Echo renewals, so that round trips can be measured.
network.onMessage((from, message) => {
  if (message.kind === "renew") network.send(from, message);
});
await network.start();
process.stdout.write(`${JSON.stringify({ peerId: key.peerId, addresses: network.addresses })}\n`);
createInterface({ input: process.stdin })
  .on("line", (line) => network.replaceMembers(JSON.parse(line) as Member[]))
  .on("close", () => process.exit(0));
