/** The last part of a path or URL. The pure packages cannot import `node:path`. */
export function fileName(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}
