import type { SourcePosition } from "@berth/model";
import type { PolicyFile } from "../syntax/ast.ts";
import type { FindingList } from "./finding-list.ts";

export interface NotHandledPromises {
  readonly type: string;
  readonly count: number;
  readonly position: SourcePosition;
}

const handledTypes: ReadonlySet<string> = new Set([
  "meta",
  "vars",
  "defaults",
  "classes",
  "methods",
  "services",
  "guest_environments",
  "reports",
]);

/** Attributes of `reports` that depend on CFEngine's own files and databases. Berth prints only the report text. */
const unhandledReportAttributes: ReadonlySet<string> = new Set([
  "printfile",
  "report_to_file",
  "showstate",
  "friend_pattern",
  "intermittency",
  "lastseen",
]);

export function notHandledPromises(files: readonly PolicyFile[], findings: FindingList): readonly NotHandledPromises[] {
  const rows = new Map<string, { count: number; position: SourcePosition }>();
  for (const bundle of files.flatMap((file) => file.blocks)) {
    if (bundle.kind !== "bundle") continue;
    for (const section of bundle.sections) {
      const first = section.promises[0];
      if (first === undefined || handledTypes.has(section.promiseType.text)) continue;
      const row = rows.get(section.promiseType.text) ?? { count: 0, position: first.position };
      row.count += section.promises.length;
      rows.set(section.promiseType.text, row);
    }
  }
  for (const [type, { count, position }] of rows) {
    const promises = count === 1 ? "promise is" : "promises are";
    findings.add(
      "POLICY_NOT_HANDLED",
      position,
      `${count} ${type} ${promises} not handled by Berth and left to CFEngine`,
      {
        severity: "info",
      },
    );
  }
  reportUnhandledAttributes(files, findings);
  return [...rows].map(([type, { count, position }]) => ({ type, count, position }));
}

function reportUnhandledAttributes(files: readonly PolicyFile[], findings: FindingList): void {
  const reported = new Set<string>();
  for (const bundle of files.flatMap((file) => file.blocks)) {
    if (bundle.kind !== "bundle") continue;
    const reports = bundle.sections.filter(({ promiseType }) => promiseType.text === "reports");
    for (const { name } of reports.flatMap(({ promises }) => promises.flatMap(({ attributes }) => attributes))) {
      if (!unhandledReportAttributes.has(name.text) || reported.has(name.text)) continue;
      reported.add(name.text);
      const behavior = name.text === "report_to_file" ? "leaves that file to CFEngine" : "prints the text alone";
      const message = `${name.text} of reports is not handled by Berth, which ${behavior}`;
      findings.add("POLICY_NOT_HANDLED", name.position, message, { severity: "info" });
    }
  }
}
