import { redactJson } from "@berth/model";
import type { Painter } from "./color.ts";
import { envelope, type Unreachable } from "./envelope.ts";
import type { Column } from "./table.ts";
import { renderTable } from "./table.ts";

export const outputFormats = ["table", "wide", "json", "yaml", "name"] as const;
export type OutputFormat = (typeof outputFormats)[number];

export interface ListView<T> {
  /** The envelope's kind, such as `GuestList`. */
  readonly kind: string;
  readonly columns: readonly Column<T>[];
  /** Returns what `-o name` prints, in the form that other commands accept: `guest/web1`. */
  readonly name: (item: T) => string;
  /** In JSON and YAML, field names include their unit (`memory_bytes`), and times are RFC 3339 in UTC. */
  readonly json: (item: T) => object;
  /** Disables redaction of JSON and YAML, for commands whose purpose is to output a secret. */
  readonly revealsSecrets?: true;
}

export interface ListOptions {
  readonly format: OutputFormat;
  readonly headers: boolean;
  readonly paint: Painter;
  readonly maxWidth?: number | undefined;
  /** The host whose view of the fleet is shown. */
  readonly asSeenBy: string;
  readonly unreachable?: readonly Unreachable[];
  /** Additional top-level fields in JSON and YAML, such as the counts of a convergence run. */
  readonly extra?: object;
}

export async function renderList<T>(view: ListView<T>, items: readonly T[], options: ListOptions): Promise<string> {
  switch (options.format) {
    case "table":
    case "wide":
      return renderTable(view.columns, items, {
        wide: options.format === "wide",
        headers: options.headers,
        paint: options.paint,
        maxWidth: options.maxWidth,
      });
    case "name":
      return items.map((item) => `${view.name(item)}\n`).join("");
    case "json":
      return `${JSON.stringify(envelopeOf(view, items, options), undefined, 2)}\n`;
    case "yaml": {
      const { stringify } = await import("yaml");
      return stringify(envelopeOf(view, items, options), { lineWidth: 0 });
    }
  }
}

function envelopeOf<T>(view: ListView<T>, items: readonly T[], options: ListOptions): object {
  const frame = envelope(view.kind, options.asSeenBy, items.map(view.json), options.unreachable);
  const output = { ...frame, ...options.extra };
  return view.revealsSecrets ? output : JSON.parse(redactJson(JSON.stringify(output)));
}
