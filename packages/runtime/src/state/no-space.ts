/** The kernel's words (strerror(3)), which level passes on without a code. */
const words = /no space left|quota exceeded/i;

/** Whether something failed because the disk, or this user's share of it, is full; looks through causes. */
export function isNoSpace(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const { code } = error as NodeJS.ErrnoException;
  return code === "ENOSPC" || code === "EDQUOT" || words.test(error.message) || isNoSpace(error.cause);
}
