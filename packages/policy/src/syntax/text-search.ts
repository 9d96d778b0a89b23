/** Returns the offset of the next `quote` that is followed by `;`, `,` or `}`, or -1. */
export function closingQuote(text: string, quote: string, from: number): number {
  return delimiterBefore(text, quote, ";,}", from);
}

/** Returns the offset of the next `>` that is followed by `;` or `,`, or -1. */
export function closingAngle(text: string, from: number): number {
  return delimiterBefore(text, ">", ";,", from);
}

function delimiterBefore(text: string, delimiter: string, ends: string, from: number): number {
  for (let at = text.indexOf(delimiter, from); at !== -1; at = text.indexOf(delimiter, at + 1)) {
    let next = at + 1;
    while (next < text.length && " \t".includes(text[next] ?? "")) next++;
    if (next < text.length && ends.includes(text[next] ?? "")) return at;
  }
  return -1;
}
