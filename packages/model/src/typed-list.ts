/** Reads the lists that people type into options, variables, settings and configuration keys. */

/** For items that contain no separator themselves, such as names and addresses. */
export function splitList(text: string): string[] {
  return text.match(/[^\s,;]+/g) ?? [];
}

/**
 * For items that may contain a separator, such as URLs. Separators count only at either end of the text, and where the
 * next item begins.
 *
 * @param itemStart matches the beginning of an item, and has no capturing group
 */
export function splitListBefore(text: string, itemStart: RegExp): string[] {
  // The lookbehind makes each run of separators match only once, which keeps the time linear.
  const boundary = new RegExp(String.raw`^[\s,;]+|(?<![\s,;])[\s,;]+(?=$|${itemStart.source})`, itemStart.flags);
  return text.split(boundary).filter((item) => item !== "");
}
