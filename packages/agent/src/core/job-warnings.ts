const warningPrefix = "warning: ";

/** Released jobs store and send their log as plain sentences, so this prefix remains the format of a warning there. */
export function encodeWarning(sentence: string): string {
  return isWarning(sentence) ? sentence : `${warningPrefix}${sentence}`;
}

export function isWarning(sentence: string): boolean {
  return sentence.startsWith(warningPrefix);
}
