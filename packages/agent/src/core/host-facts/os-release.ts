export interface Distribution {
  readonly id: string;
  readonly versionId?: string;
  readonly codename?: string;
  readonly values: ReadonlyMap<string, string>;
}

export function parseOsRelease(text: string): Distribution | undefined {
  const values = new Map<string, string>();
  for (const line of text.split("\n")) {
    const match = /^([A-Z0-9_]+)=(?:"(.*)"|'(.*)'|(.*))$/.exec(line.trim());
    if (match?.[1] !== undefined) values.set(match[1], match[2] ?? match[3] ?? match[4] ?? "");
  }
  const id = values.get("ID");
  const versionId = values.get("VERSION_ID");
  const codename = values.get("VERSION_CODENAME");
  if (id === undefined || id === "") return undefined;
  return { id, ...(versionId && { versionId }), ...(codename && { codename }), values };
}
