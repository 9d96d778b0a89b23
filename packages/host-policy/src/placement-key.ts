import { hash } from "node:crypto";

/** Maximum length of an advertised class, so that a thousand fit into one message. @default 48 characters */
const keyCharsMax = 48;
const digestChars = 16;

/**
 * Returns the key under which hosts advertise a promise's `environment_host`. Equal keys mean equal class expressions.
 *
 * A short expression is its own key, for readability. A long one, such as fifty qualified host names, becomes its
 * prefix, `~` and a digest. No class contains `~`, so the two forms cannot collide.
 */
export function placementKey(hostClass: string): string {
  if (hostClass.length <= keyCharsMax) return hostClass;
  const digest = hash("sha256", hostClass, "hex").slice(0, digestChars);
  return `${hostClass.slice(0, keyCharsMax - digestChars - 1)}~${digest}`;
}
