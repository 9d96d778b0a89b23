import { watch } from "node:fs";

/** Where the QEMU driver saves each domain's running and inactive definition. */
const directories = ["/run/libvirt/qemu", "/etc/libvirt/qemu"];

/**
 * libvirt sends no event for an external snapshot, but it rewrites these files for every change. Only their names are used.
 * Where they cannot be watched, changes are found when the XML cache expires. @returns the function that ends it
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
