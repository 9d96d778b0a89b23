/** Names a temporary copy of a pushed policy in the state directory, with six random characters after it. */
export const copyPrefix = "policy-check-";

const unpacked = new RegExp(`/(?:pushed-policy/files/[0-9a-f]{16}|${copyPrefix}\\w{6})/`);

/** Whether the file was unpacked from a pushed policy, either for the agent or as a temporary copy. */
export function isUnpackedFile(path: string): boolean {
  return unpacked.test(path);
}
