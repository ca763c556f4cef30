import { CastleError } from "../../support/errors/castle-error.ts";
import type { Report } from "../../support/journal/step.ts";
import { type DiffOptions, diffRepository } from "../../features/diff/diff.ts";
import { createResult } from "../create-result.ts";
import type { OutputFormat } from "../flags.ts";
import { createCommand } from "../output.ts";
import { formatMarkdown } from "./diff-markdown.ts";
import { buildOutline } from "./diff-outline.ts";
import { formatText, quoteStrings } from "./diff-text.ts";

interface DiffFlags extends DiffOptions {
  readonly output: OutputFormat | "markdown";
}

export const runDiff = createCommand(async (context, flags: DiffFlags, base?: string) => {
  if (!flags.rehearse && (flags.withNamespace?.[0] ?? flags.backup ?? flags.from) !== undefined) {
    throw new CastleError("command/usage", {
      message: "--with-namespace, --backup, and --from apply only to a rehearsal",
      hint: "add --rehearse",
    });
  }
  const report: Report = (event) => context.report(quoteStrings(event));
  const data = quoteStrings(await diffRepository({ ...context, report }, base, flags));
  const outline = buildOutline(data, context.now());
  const text =
    flags.output === "markdown"
      ? formatMarkdown(outline)
      : formatText(outline, context.process.stdout.columns);
  return createResult({ kind: "RepositoryDiff", data, text, exit: outline.fails ? 3 : 0 });
});
