/**
 * Cockpit does all of this as the user who logged in, so the permissions of the agent's sockets decide what they may
 * do.
 */
const { socket } = cockpit.manifests.berth.config;
const timeoutMs = 8_000;

export type Role = "administrator" | "observer";

export async function read(role: Role, path: string): Promise<string> {
  const request = cockpit.http(role === "administrator" ? socket : `${socket}-ro`).get(path);
  const timer = setTimeout(() => request.close("timeout"), timeoutMs);
  try {
    return await request;
  } finally {
    clearTimeout(timer);
  }
}

export async function findRole(): Promise<Role | undefined> {
  for (const role of ["administrator", "observer"] as const)
    if (await read(role, "/healthz").catch(() => "")) return role;
  return undefined;
}

export interface Invocation {
  /** The subcommand and its options. */
  readonly words: readonly string[];
  /** Names, which must never be taken for options. */
  readonly operands: readonly string[];
}

export function berth<Data = string>(
  { words, operands }: Invocation,
  options: Parameters<typeof cockpit.spawn>[1],
): CockpitProcess<Data> {
  return cockpit.spawn<Data>(["berth", ...words, "--socket", socket, "--", ...operands], options);
}

export function messageOf(error: unknown): string {
  const { message, problem } = error as { message?: string; problem?: string };
  return message || problem || "The command failed.";
}
