/** The command line that runs `command` in a new network namespace with only loopback. */
export function inLoopbackNamespace(command: readonly string[]): [string, ...string[]] {
  return ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", ...command];
}
