export function directoryOf(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash < 0 ? "." : path.slice(0, Math.max(1, slash));
}

export function joined(directory: string, path: string): string {
  if (path.startsWith("/") || directory === ".") return path;
  return `${directory === "/" ? "" : directory}/${path}`;
}

export function normalized(path: string): string {
  const parts: string[] = [];
  for (const part of path.split("/")) {
    if (part === "" || part === ".") continue;
    if (part === ".." && parts.length > 0 && parts.at(-1) !== "..") parts.pop();
    else parts.push(part);
  }
  return (path.startsWith("/") ? "/" : "") + parts.join("/");
}

export interface PolicyDirectories {
  /** Directory of the entry file, as the user gave it. */
  readonly entryDirectory: string;
  /** Absolute path of the user's working directory, or empty if unknown. */
  readonly workingDirectory: string;
}

export function absolutePath(path: string, { workingDirectory }: PolicyDirectories): string {
  return path.startsWith("/") || workingDirectory === "" ? path : normalized(`${workingDirectory}/${path}`);
}
