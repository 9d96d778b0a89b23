/** The form that converts a guest from VMware. */
import { findFiles, items, job } from "./agent.ts";
import { confirmCommand } from "./command-dialog.ts";

export async function importGuest(): Promise<void> {
  const stores = await items<{ name: string; source: string; declared: boolean }>("/v1/pools");
  const pools = stores.flatMap(({ name, declared }) => (declared ? name : []));
  const directories = stores.flatMap(({ source }) => /^(?:dir:)?(\/.*)/.exec(source)?.[1] ?? []);
  const [files, bridges] = await Promise.all([
    findFiles(directories, "-maxdepth", "2", "-type", "f", "-iname", "*.ova"),
    findFiles(["/sys/class/net"], "-maxdepth", "2", "-name", "bridge"),
  ]);
  confirmCommand("Import from VMware", ({ guest }) => job("import", ["import"], ...(guest ? [guest] : [])), [
    { name: "--ova", label: "OVA", required: true, placeholder: "A path on this host", suggestions: files },
    { name: "guest", label: "Name", placeholder: "That of the file" },
    pools.length === 0
      ? { name: "--pool", label: "Pool", required: true, placeholder: "Add one with berth pool add" }
      : { name: "--pool", label: "Pool", choices: Object.fromEntries(pools.map((name) => [name, name])) },
    { name: "link", label: "Connect to", choices: { "--network": "Virtual network", "--bridge": "Bridge" } },
    {
      name: "--network",
      label: "Virtual network",
      placeholder: "default",
      appliesTo: ({ link }) => link === "--network",
    },
    {
      name: "--bridge",
      label: "Bridge",
      required: true,
      suggestions: bridges.map((found) => found.split("/").at(-2) ?? ""),
      appliesTo: ({ link }) => link === "--bridge",
    },
    { name: "--host", label: "Host class", placeholder: newGuestDefaults.hostClass },
  ]);
}
