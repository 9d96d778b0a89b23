/**
 * Names as people type them: a Mac writes ä as two characters, and host names have no letter case. The name that is known counts;
 * one that is known exactly as it is typed comes first. Between several others nothing is guessed.
 */
export function knownName(typed: string, known: Iterable<string>, hasLetterCase = true): string {
  const names = new Set(known);
  if (names.has(typed)) return typed;
  const folded = (name: string) => (hasLetterCase ? name.normalize("NFC") : name.normalize("NFC").toLowerCase());
  const wanted = folded(typed);
  const [match = typed, other] = [...names].filter((name) => folded(name) === wanted);
  return other === undefined ? match : typed;
}

/** False for plain ASCII, which spares nearly every request the look-up. */
export function hasOtherForms(name: string): boolean {
  return /[^\p{ASCII}]/u.test(name);
}

/** {@link knownName} for many names, at the cost of one pass over the known ones. */
export function nameFinder(known: Iterable<string>): (typed: string) => string {
  const byForm = Map.groupBy(known, (name) => name.normalize("NFC"));
  return (typed) => knownName(typed, byForm.get(typed.normalize("NFC")) ?? []);
}
