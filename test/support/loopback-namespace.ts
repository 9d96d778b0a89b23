export function inLoopbackNamespace(command: readonly string[]): [string, ...string[]] {
  return ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", ...command];
}
