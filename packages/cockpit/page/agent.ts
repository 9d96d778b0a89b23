/** The permissions of the agent's sockets, and Cockpit's administrative access, decide what a user may do. */
const { socket } = cockpit.manifests.berth.config;
const timeoutMs = 8_000;
const asRoot = { superuser: "require" } as const;

/**
 * `isMember`: the user is in the group berth. `isRoot`: the user has administrative access. `isOperator`: the user has
 * neither, and is in the operator_group.
 */
let access = { isMember: false, isRoot: false, isOperator: false, user: "" };

async function get(path: string, options: Parameters<typeof cockpit.http>[0]): Promise<string> {
  const request = cockpit.http(options).get(path);
  const timer = setTimeout(() => request.close("timeout"), timeoutMs);
  try {
    return await request;
  } finally {
    clearTimeout(timer);
  }
}

/** A user can turn administrative access on and off at any time. */
export async function findAccess(): Promise<typeof access> {
  const opens = (options: object) => get("/healthz", { unix: socket, ...options }).then(Boolean, () => false);
  const asAdministrator = get("/healthz", { unix: socket, ...asRoot }).then(
    () => undefined,
    ({ problem = "failed" }: { problem?: string }) => problem,
  );
  const [isMember, problem, { name }] = await Promise.all([opens({}), asAdministrator, cockpit.user()]);
  const isRoot = problem === undefined;
  // The user may now be unable to read the page at all, and a failed refresh would keep its buttons.
  if (access.isRoot && !isMember && problem === "access-denied") location.reload();
  const isOperator = !isMember && !isRoot && (await opens({ unix: `${socket}-op` }));
  access = { isMember, isRoot, isOperator, user: name };
  return access;
}

/** Administrative access is used only where the user's own rights do not suffice. */
export function rights(needsRoot = false): Rights {
  if (access.isOperator) return {};
  return needsRoot || (access.isRoot && !access.isMember) ? asRoot : {};
}

function ownSocket(): string {
  return access.isMember || access.isRoot ? socket : `${socket}-${access.isOperator ? "op" : "ro"}`;
}

export function read(path: string): Promise<string> {
  return get(path, { unix: ownSocket(), ...rights() });
}

/** A form still opens if its choices cannot be read; its dry run then names the reason. */
export function items<Item>(path: string): Promise<readonly Item[]> {
  return read(path).then(
    (text) => JSON.parse(text).items,
    () => [],
  );
}

/** Lists the files of this host that match, for suggestions. Files that cannot be read are left out. */
export function findFiles(directories: readonly string[], ...tests: readonly string[]): Promise<readonly string[]> {
  if (directories.length === 0) return Promise.resolve([]);
  // A share may hang.
  const command = ["sh", "-c", 'timeout 2 find -L "$@" 2> /dev/null | sort', "sh", ...directories, ...tests];
  return cockpit.spawn(command, { err: "message", ...rights() }).then(
    (text) => text.split("\n").filter(Boolean),
    () => [],
  );
}

export interface Invocation {
  /** The subcommand and its options. */
  readonly words: readonly string[];
  /** Names, which must never be taken for options. */
  readonly operands: readonly string[];
  readonly input?: string | undefined;
  readonly isJob?: true;
  readonly needsRoot?: boolean;
}

/** @param kind the name of a guest command in the agent's table */
export function needsRoot(kind: string): boolean {
  return commandRights[kind] !== "socket";
}

export function job(kind: string, words: readonly string[], ...operands: readonly string[]): Invocation {
  return { words: [...words, "--yes"], operands, isJob: true, needsRoot: needsRoot(kind) };
}

/**
 * Cockpit terminates its child when the page is left, and `berth` would cancel its job for that signal. The shell takes
 * the signal instead. Its pipe, unlike Cockpit's socket, can also be opened as /dev/stdin.
 */
const jobWrapper = ["sh", "-c", 'cat | "$@"', "sh"];

export function berth<Data = string>(
  { words, operands, isJob, needsRoot }: Invocation,
  options: Parameters<typeof cockpit.spawn>[1],
): CockpitProcess<Data> {
  const command = [...(isJob ? jobWrapper : []), "berth", ...words, "--socket", ownSocket(), "--", ...operands];
  // The variable makes the audit trail name the user instead of root.
  return cockpit.spawn<Data>(command, { ...options, ...rights(needsRoot), environ: [`SUDO_USER=${access.user}`] });
}

export function messageOf(error: unknown): string {
  const { message, problem } = error as { message?: string; problem?: string };
  return message || problem || "The command failed.";
}
