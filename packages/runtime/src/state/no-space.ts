/** strerror(3) texts, which `level` passes on without a code. */
const messages = /no space left|quota exceeded/i;

export function isNoSpace(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const { code } = error as NodeJS.ErrnoException;
  return code === "ENOSPC" || code === "EDQUOT" || messages.test(error.message) || isNoSpace(error.cause);
}
