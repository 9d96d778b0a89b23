/** Starts a host in a network namespace that lacks its second address, and prints the listen addresses. */
import { execFileSync } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { Fleet } from "../../../../test/support/peer-fleet.ts";

const listen = ["/ip4/127.0.0.1/tcp/7946", "/ip4/192.0.2.7/tcp/7946"];
execFileSync("ip", ["link", "set", "lo", "up"]);
await using fleet = new Fleet({ init: () => ({ listen, log: ({ code }) => console.log(code) }) });
await fleet.add();
const { network } = fleet.host(0);
console.log(network.addresses.join(" "));
execFileSync("ip", ["address", "add", "192.0.2.7/32", "dev", "lo"]);
while (network.addresses.length < 2) await delay(20);
console.log(network.addresses.toSorted().join(" "));
