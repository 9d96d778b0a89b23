import { peersOf } from "@berth/fleet/membership/member-readings";
import { checkAddresses } from "@berth/p2p/discovery/addresses";
import { loadNetworkKey } from "@berth/p2p/identity/network-key";
import { AgentError } from "@berth/runtime/agent-error";
import { type AgentConfig, observerSocket } from "@berth/runtime/config/agent-config";
import { parseHttpAddress } from "../api/http-address.ts";
import { checkSocketPath } from "../api/unix-socket.ts";

/** Runs the checks that the agent makes as it starts, and that the schema of the configuration does not cover. */
export function startupFaults({
  listen,
  peerAddresses,
  httpListen,
  socketPath,
  observerGroup,
  operatorGroup,
  networkKeyFile,
}: AgentConfig): readonly AgentError[] {
  const checks = [
    () => checkAddresses(listen, "listen"),
    () => peersOf([], peerAddresses),
    () => httpListen === "" || parseHttpAddress(httpListen),
    // The paths of the two further sockets have the same length.
    () => checkSocketPath(observerGroup === "" && !operatorGroup ? socketPath : observerSocket(socketPath)),
    () => networkKeyFile === "" || loadNetworkKey(networkKeyFile),
  ];
  return checks.flatMap((check) => {
    try {
      check();
      return [];
    } catch (error) {
      if (error instanceof AgentError) return error;
      throw error;
    }
  });
}
