import { hash } from "node:crypto";
import { generatedHeading } from "@berth/policy";

export interface Appending {
  /**
   * Adds `main` to the sequence. Set if the existing policy has no bundlesequence, because an older release would stop
   * running its `main` once there is one.
   */
  readonly keepsMain: boolean;
  /** The names of the existing bundles and bodies. */
  readonly taken?: ReadonlySet<string>;
}

/**
 * Returns a heading and a control body that runs the bundle. A namespace may have only one control body, so each
 * generated text gets its own namespace and the texts can be concatenated. Berth runs all their bundle sequences;
 * cf-agent runs only one, so an appended sequence is hidden from cf-agent.
 */
export function selfStarting(command: "import" | "new", bundle: string, appending?: Appending): string {
  const sequence = [...(appending?.keepsMain ? ["main"] : []), bundle].map((name) => `"default:${name}"`).join(", ");
  const namespace = (name: string) => `body file control\n{\n  namespace => "${name}";\n}\n`;
  return [
    `${generatedHeading}${command}. The namespace lets you append this text to another policy.\n${namespace(`berth_${bundle}`)}`,
    `body common control\n{\n${appending ? "  berth::\n  " : ""}  bundlesequence => { ${sequence} };\n}\n`,
    namespace("default"),
  ].join("\n");
}

export function shortDigest(text: string): string {
  return hash("sha256", text).slice(0, 6);
}

/** The bundle of a deleted guest may remain, and a handwritten one may have any name. */
export function freeLabel(wanted: string, appending: Appending | undefined): string {
  let label = wanted;
  for (let number = 2; appending?.taken?.has(label); number += 1) label = `${wanted}_${number}`;
  return label;
}
