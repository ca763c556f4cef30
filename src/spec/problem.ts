/** An error in castle.yaml, with its location. */
export interface SpecProblem {
  readonly file: string;
  /** From 1. */
  readonly line: number;
  /** From 1. */
  readonly column: number;
  /** For example nodes.workers.from or sites[0].image; empty for the document itself. */
  readonly path: string;
  /** What is wrong and what was expected; one sentence without a full stop. */
  readonly message: string;
  /** How to fix it. */
  readonly hint?: string;
  /** It is in a patch or a referenced file, whose lines are not shown: they may contain secrets. */
  readonly confidential?: true;
}

export type Path = readonly (string | number)[];

export function formatPath(path: Path): string {
  return path.reduce<string>((text, part) => {
    if (typeof part === "number") return `${text}[${part}]`;
    return text === "" ? part : `${text}.${part}`;
  }, "");
}

/** Removes passwords in addresses from messages and quoted lines. */
export function withoutCredentials(text: string): string {
  return text.replaceAll(/:\/\/[^\s/@]+:[^\s/@]*@/g, "://***@");
}

/** Whether a setting may be a token, or a URL with one. A problem then quotes neither its value nor its line. */
export function isConfidential(path: Path): boolean {
  return /^(?:backup\.ping|monitoring\.(?:heartbeat|receivers))\b|^hypervisor\.(?:\w+\.)?[\w-]*(?:token|secret|password|user)/i.test(
    path.join("."),
  );
}
