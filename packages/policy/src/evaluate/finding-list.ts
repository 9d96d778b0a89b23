import type { Diagnostic, RelatedPosition, Severity, SourcePosition } from "@berth/model";

/** What a finding may carry beside its code, message and place. */
export interface FindingExtras {
  readonly severity?: Severity;
  readonly hint?: string;
  readonly length?: number;
  readonly related?: readonly RelatedPosition[];
}

/** A thousand iterations of one wrong promise are one mistake: beyond this many findings only their number is kept. */
const findingsMax = 500;

/** Collects what evaluation finds. The same thing said twice of the same place, as three passes do, counts once. */
export class FindingList {
  readonly #seen = new Set<string>();
  readonly #findings: Diagnostic[] = [];
  #dropped = 0;
  #droppedErrors = false;
  #muted = false;
  /** Findings that did not count, because of {@link withoutFindings}. */
  mutedCount = 0;

  get isMuted(): boolean {
    return this.#muted;
  }

  /** Adds an error at a place, or a finding of another severity. */
  add(code: string, position: SourcePosition, message: string, extras: FindingExtras = {}): void {
    this.addDiagnostic({ severity: "error", code, message, position, ...extras });
  }

  /** Adds an error that ends the evaluation, also where findings do not count. */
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

  /** Adds a finding in place of the warning that the check of the text gave, with the same code at the same word. */
  supersede(diagnostic: Diagnostic): void {
    if (this.#muted || this.#seen.has(keyOf(diagnostic))) return;
    // Only the check of the text marks a word by its length.
    const at = this.#findings.findIndex(
      ({ code, position, severity, length }) =>
        code === diagnostic.code && position === diagnostic.position && severity === "warning" && length !== undefined,
    );
    const [earlier] = at < 0 ? [] : this.#findings.splice(at, 1);
    this.addDiagnostic({ ...earlier, ...diagnostic });
  }

  /** Runs something whose findings do not count, because the same text is evaluated again in earnest. */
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
