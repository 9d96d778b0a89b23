/** What the policy that `berth import` and `berth new` write has in common. */
import { hash } from "node:crypto";
import { generatedHeading } from "@berth/policy";

export interface Appending {
  /** The policy has no bundlesequence, and an older release would no longer run its `main` once it has one. */
  readonly keepsMain: boolean;
}

/**
 * A heading and a control body that runs the bundle. A namespace may have only one control body, so each gets its own, and
 * such texts can be concatenated. Berth runs the sequences of all; cf-agent only one, so an appended one is hidden from it.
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

/** A string of the policy language that evaluates to this text. */
export function quoted(text: string): string {
  return `"${text.replace(/[\\"]/g, "\\$&").replace(/\$(?=[({])/g, "$(const.dollar)")}"`;
}
