import { watch } from "node:fs";

/** Where the QEMU driver saves each domain's running and inactive definition. */
const directories = ["/run/libvirt/qemu", "/etc/libvirt/qemu"];

/**
 * Watches libvirt's definition files. libvirt sends no event for an external snapshot, but rewrites these files on
 * every change. Only the file names are used. If the files cannot be watched, changes are found when the XML cache
 * expires.
 * @returns a function that stops watching
 */
export function watchDefinitionFiles(uri: string, listener: (domain: string) => void): () => void {
  const changed = (_event: string, file: string | null) => {
    if (file?.endsWith(".xml")) listener(file.slice(0, -".xml".length));
  };
  const watchers = (uri.startsWith("qemu") ? directories : []).flatMap((directory) => {
    try {
      return [watch(directory, { persistent: false }, changed).on("error", () => {})];
    } catch {
      return [];
    }
  });
  return () => {
    for (const watcher of watchers) watcher.close();
  };
}
