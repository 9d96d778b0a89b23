import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readUtf8 } from "@berth/runtime/state/read-file";

const layout = 1;
/** The dead-man reads its feed ten times for each change. */
const lastRead = new Map<string, { readonly line: string; readonly value: unknown }>();

export function replaceTmpfsFile(path: string, value: unknown, draft = `${path}.new`): void {
  const line = checksummedLine(JSON.stringify({ layout, value }));
  writeFileAtomically(path, `${line}\n`, { sync: "none", createDirectory: false, draft });
}

/** Returns the last value written, or undefined if the file is missing, damaged or in another format version. */
export function readTmpfsFile(path: string): unknown {
  let line: string;
  try {
    line = readUtf8(path, "state").replace(/\n$/, "");
  } catch {
    return undefined;
  }
  const last = lastRead.get(path);
  if (last?.line === line) return last.value;
  const value = parseLine(line);
  lastRead.set(path, { line, value });
  return value;
}

function parseLine(line: string): unknown {
  const text = readChecksummedLine(line);
  if (text === undefined) return undefined;
  const content = JSON.parse(text) as { layout?: unknown; value?: unknown };
  return content.layout === layout ? content.value : undefined;
}
