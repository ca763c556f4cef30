/** Text embedded in a file, for example Helm values in a Terraform file. */
export interface EmbeddedText {
  readonly text: string;
  /** The number of its first line in the file. */
  readonly line: number;
}

/** In a shell, the delimiter may be quoted and followed by more: `<<'EOF' | kubectl apply -f -`. */
const OPENING = /(?<!<)<<[-~]?\s*(["']?)([A-Za-z_][A-Za-z0-9_]*)\1(?=[\s|;&)>]|$)/;

/** The heredocs of a Terraform file or a shell script, without their indentation. */
export function parseHeredocs(content: string): readonly EmbeddedText[] {
  const lines = content.split("\n");
  const found: EmbeddedText[] = [];
  for (let index = 0; index < lines.length; index += 1) {
    const mark = OPENING.exec(lines[index] ?? "")?.[2];
    if (mark === undefined) continue;
    const end = lines.findIndex((line, at) => at > index && line.trim() === mark);
    if (end < 0) continue;
    found.push({ text: stripIndent(lines.slice(index + 1, end)), line: index + 2 });
    index = end;
  }
  return found;
}

function stripIndent(lines: readonly string[]): string {
  const depths = lines
    .filter((line) => line.trim() !== "")
    .map((line) => line.length - line.trimStart().length);
  const depth = Math.min(...depths, Number.MAX_SAFE_INTEGER);
  return lines.map((line) => line.slice(depth)).join("\n");
}
