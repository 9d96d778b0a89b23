/**
 * Resolves a typed name to a known name. Names match across Unicode forms (macOS writes ä as two characters) and, for
 * hosts, across letter case. An exact match wins. If several other names match, the typed name is returned unchanged.
 */
export function knownName(typed: string, known: Iterable<string>, hasLetterCase = true): string {
  const names = new Set(known);
  if (names.has(typed)) return typed;
  const folded = (name: string) => (hasLetterCase ? name.normalize("NFC") : name.normalize("NFC").toLowerCase());
  const wanted = folded(typed);
  const [match = typed, other] = [...names].filter((name) => folded(name) === wanted);
  return other === undefined ? match : typed;
}

/** Whether a name may have other Unicode forms. False for plain ASCII, so nearly every request skips the lookup. */
export function hasOtherForms(name: string): boolean {
  return /[^\p{ASCII}]/u.test(name);
}

/** Returns a {@link knownName} lookup that indexes the known names once, for resolving many names. */
export function nameFinder(known: Iterable<string>): (typed: string) => string {
  const byForm = Map.groupBy(known, (name) => name.normalize("NFC"));
  return (typed) => knownName(typed, byForm.get(typed.normalize("NFC")) ?? []);
}
