import type { Diagnostic, RelatedPosition, Severity, SourcePosition } from "@berth/model";

export interface FindingExtras {
  readonly severity?: Severity;
  readonly hint?: string;
  readonly length?: number;
  readonly related?: readonly RelatedPosition[];
}

/** One faulty promise can produce thousands of diagnostics by iteration. Those beyond this limit are only counted. */
const findingsMax = 500;

/** Duplicates at the same position, as from repeated passes, are dropped. */
export class FindingList {
  readonly #seen = new Set<string>();
  readonly #findings: Diagnostic[] = [];
  #dropped = 0;
  #droppedErrors = false;
  #muted = false;
  mutedCount = 0;

  get isMuted(): boolean {
    return this.#muted;
  }

  add(code: string, position: SourcePosition, message: string, extras: FindingExtras = {}): void {
    this.addDiagnostic({ severity: "error", code, message, position, ...extras });
  }

  /** Adds a fatal error, even while diagnostics are muted. */
  addFinal(code: string, position: SourcePosition, message: string): void {
    const muted = this.#muted;
    this.#muted = false;
    this.add(code, position, message);
    this.#muted = muted;
  }

  addDiagnostic(diagnostic: Diagnostic): void {
    if (this.#muted) {
      this.mutedCount += 1;
      return;
    }
    const key = keyOf(diagnostic);
    if (this.#seen.has(key)) return;
    if (this.#findings.length >= findingsMax) {
      this.#dropped += 1;
      this.#droppedErrors ||= diagnostic.severity === "error";
      return;
    }
    this.#seen.add(key);
    this.#findings.push(diagnostic);
  }

  /** Adds a diagnostic that replaces the static check's warning with the same code and position. */
  supersede(diagnostic: Diagnostic): void {
    if (this.#muted || this.#seen.has(keyOf(diagnostic))) return;
    // Only the static check sets `length`.
    const at = this.#findings.findIndex(
      ({ code, position, severity, length }) =>
        code === diagnostic.code && position === diagnostic.position && severity === "warning" && length !== undefined,
    );
    const [earlier] = at < 0 ? [] : this.#findings.splice(at, 1);
    this.addDiagnostic({ ...earlier, ...diagnostic });
  }

  /** Calls `run` with diagnostics muted, for code that will be evaluated again later. */
  withoutFindings<T>(run: () => T): T {
    const before = this.#muted;
    this.#muted = true;
    try {
      return run();
    } finally {
      this.#muted = before;
    }
  }

  all(): readonly Diagnostic[] {
    const last = this.#findings.at(-1);
    if (this.#dropped === 0 || last === undefined) return this.#findings;
    const message = `${this.#dropped} more findings are not shown; fix these first`;
    const severity = this.#droppedErrors ? "error" : "warning";
    return [...this.#findings, { severity, code: "POLICY_TOO_MANY_FINDINGS", message, position: last.position }];
  }
}

function keyOf({ code, message, position }: Diagnostic): string {
  return `${code} ${position.file}:${position.line}:${position.column} ${message}`;
}
