export function markdown(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return `${markdownRow(head)}|${head.map(() => "---|").join("")}\n${rows.map(markdownRow).join("")}`;
}

export function markdownRow(cells: readonly string[]): string {
  return `| ${cells.join(" | ")} |\n`;
}
