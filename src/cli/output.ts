import { CastleError } from "../support/errors/castle-error.ts";
import type { ExitCode } from "../support/errors/exit-code.ts";
import { formatShownPlan, formatUndo, type ShownPlan } from "../cluster/infrastructure/effects.ts";
import { FREE_DISK, isDiskFull } from "../support/disk-full.ts";
import { watchFailedRequests } from "../support/failed-requests.ts";
import type { StepEvent } from "../support/journal/step.ts";
import { askYesNo, canAsk } from "./confirm.ts";
import type { CommandLine, Context } from "./context.ts";
import type { DocumentData, DocumentKind } from "./documents.ts";
import type { OutputFormat } from "./flags.ts";
import { offerReport } from "./offer-report.ts";
import { createLiveProgress } from "./progress/live.ts";
import { createPlainProgress } from "./progress/plain.ts";
import { collectWarnings, type Warning } from "../support/journal/warnings.ts";
import { API_VERSION } from "../formats/kubernetes-keys.ts";

/** What a command prints: a JSON document of its kind, or text for people. */
export type CommandResult = { readonly [K in DocumentKind]: ResultOf<K> }[DocumentKind] | PrintedResult;

export interface ResultOf<K extends DocumentKind> {
  readonly kind: K;
  readonly data: DocumentData<K>;
  readonly text: string;
  /** The text of a dry run already shows the plan in another form. */
  readonly omitsPlan?: boolean;
  /** It has file names, so "castle up.txt" must not get `-f FILE` as a command would. */
  readonly isVerbatim?: boolean;
  /** 0 by default. */
  readonly exit?: ExitCode;
  /** Set by `createResult`, so that no command can skip its check. */
  readonly isChecked: true;
}

/** The command has printed everything and set the exit code itself. */
export interface PrintedResult {
  readonly kind: "Passed";
}

/**
 * Wraps a command's handler for stricli. The wrapper shows progress on standard error, prints the result or the error in
 * the requested format, and sets the exit code. With `-o json`, standard output is exactly one document.
 */
export function createCommand<Flags extends object, Args extends readonly unknown[]>(
  work: (context: Context, flags: Flags, ...args: Args) => Promise<CommandResult>,
): (this: CommandLine, flags: Flags, ...args: Args) => Promise<void> {
  return async function run(flags, ...args) {
    const output = "output" in flags && flags.output === "json" ? "json" : "text";
    const hosts = "insecureRegistry" in flags ? flags.insecureRegistry : undefined;
    const insecureRegistries = typeof hosts === "string" ? hosts.split(",").map((host) => host.trim()) : [];
    const allowed = "allowUntested" in flags ? flags.allowUntested : undefined;
    const progress = openProgress(this, output);
    let plan: ShownPlan | undefined;
    const showPlan = ({ effects, refusals, notes, saved, variables }: ShownPlan) => {
      plan = {
        effects,
        refusals: refusals.map(({ code, message, hint }) => ({ code, message, hint })),
        notes,
        saved,
        variables,
      };
    };
    const isDryRun = "dryRun" in flags && flags.dryRun === true;
    const requests = watchFailedRequests();
    const events: StepEvent[] = [];
    const report = (event: StepEvent) => {
      if (event.type !== "progress") events.push(event);
      progress.report(event);
    };
    try {
      const context = {
        ...this,
        showPlan,
        insecureRegistries,
        allowedUntested: Array.isArray(allowed) ? allowed.map(String) : [],
        acceptsDataLoss: "acceptDataLoss" in flags ? flags.acceptDataLoss === true : undefined,
        report,
        pauseProgress: progress.pause,
      };
      const ask = canAsk(context) ? (question: string) => askYesNo(context, question) : undefined;
      const tell =
        ask && ((text: string) => void progress.pause(async () => this.process.stderr.write(`${text}\n`)));
      const result = await work({ ...context, ask, tell }, flags, ...args);
      progress.stop();
      if (result.kind === "Passed") return;
      // The result repeats the warnings for a terminal, or for a reader of standard output alone.
      const logged = this.isLogged === true ? formatWarnings(progress.warnings) : [];
      const text = logged.reduce((rest, lines) => rest.replace(`\n${lines}\n`, "\n"), `\n${result.text}\n`);
      printResult(this, output, addPlan({ ...result, text: text.slice(1, -1) }, plan, isDryRun));
    } catch (thrown) {
      progress.stop();
      const failed = { error: toCastleError(thrown, this.signal), events, requests: requests.list() };
      const error = await offerReport(this, flags, failed);
      if (output === "text" && plan?.refusals[0]?.message === error.message) {
        const lines = formatShownPlan({ ...plan, refusals: plan.refusals.slice(1) });
        this.process.stderr.write(this.addFileFlag(["Refused plan:", ...lines, ""].join("\n")));
      }
      printError(this, output, error, plan);
    } finally {
      requests.stop();
    }
  };
}

function addPlan<K extends DocumentKind>(
  result: ResultOf<K>,
  plan: ShownPlan | undefined,
  isDryRun: boolean,
): ResultOf<K> {
  if (plan === undefined) return result;
  const shown = isDryRun && result.omitsPlan !== true ? formatShownPlan(plan) : [];
  const lines = shown.length > 0 ? ["Plan:", ...shown] : formatUndo(plan);
  const text = lines.length === 0 ? result.text : [result.text.trimEnd(), ...lines].join("\n");
  return { ...result, data: { ...result.data, plan }, text };
}

function openProgress(
  { process: { stderr }, interactive, color, addFileFlag, parentReport }: CommandLine,
  output: OutputFormat,
) {
  const progress =
    interactive && output === "text"
      ? createLiveProgress(stderr, { color })
      : {
          report: parentReport ?? createPlainProgress(stderr),
          stop: () => {},
          pause: <T>(work: () => Promise<T>) => work(),
        };
  return {
    ...progress,
    ...collectWarnings((event) =>
      progress.report(
        event.type === "warning" && event.hint !== undefined
          ? { ...event, hint: addFileFlag(event.hint) }
          : event,
      ),
    ),
  };
}

function printResult<K extends DocumentKind>(
  given: CommandLine,
  output: OutputFormat,
  { kind, data, text, exit = 0, isVerbatim = false }: ResultOf<K>,
): void {
  const context = isVerbatim ? { ...given, addFileFlag: String } : given;
  emitDocument(context, output, kind, data);
  if (output === "text" && text !== "") {
    context.process.stdout.write(context.addFileFlag(text.endsWith("\n") ? text : `${text}\n`));
  }
  context.process.exitCode = exit;
}

export function printError(
  context: CommandLine,
  output: OutputFormat,
  error: CastleError,
  plan?: ShownPlan,
): void {
  const { code, message, hint, exitCode } = error;
  const details = { ...error.details, plan };
  emitDocument(context, output, "Error", { code, message, hint, details });
  if (output === "text") {
    const isDebugging = context.env["CASTLE_DEBUG"] !== undefined;
    const undo = plan === undefined ? [] : formatUndo(plan).map((line) => `${line}\n`);
    context.process.stderr.write(context.addFileFlag([formatError(error, isDebugging), ...undo].join("")));
  }
  context.process.exitCode = exitCode;
}

/** Every document passes through this function. */
function emitDocument<K extends DocumentKind>(
  context: CommandLine,
  output: OutputFormat,
  kind: K,
  data: DocumentData<K>,
): void {
  const document = { apiVersion: API_VERSION, kind, ...data };
  context.recordDocument?.(JSON.stringify(document));
  if (output !== "json") return;
  const addFileFlag = (_: string, value: unknown) =>
    typeof value === "string" ? context.addFileFlag(value) : value;
  // JSON allows these control characters in a string, but a terminal obeys them.
  const json = JSON.stringify(document, addFileFlag, 2).replaceAll(
    /[\u007F-\u009F\p{Bidi_Control}]/gu,
    (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  context.process.stdout.write(`${json}\n`);
}

function toCastleError(thrown: unknown, signal: AbortSignal): CastleError {
  // The error of a publication says what is live, even after an interruption.
  if (thrown instanceof CastleError && thrown.details["standing"] !== undefined) return thrown;
  if (signal.aborted) {
    return new CastleError("command/interrupted", {
      message: "Interrupted; nothing is lost",
      hint: "run the same command again to continue",
      cause: thrown,
    });
  }
  if (thrown instanceof CastleError) return thrown;
  const message = thrown instanceof Error ? `${thrown.name}: ${thrown.message}` : String(thrown);
  if (isDiskFull(thrown)) {
    return new CastleError("command/disk-full", { message, hint: FREE_DISK, cause: thrown });
  }
  return new CastleError("command/unexpected", {
    message,
    hint: "this is a bug in castle; CASTLE_DEBUG=1 prints the stack trace",
    cause: thrown,
  });
}

function formatError(error: CastleError, isDebugging: boolean): string {
  const hint = error.hint === undefined ? "" : `  → ${error.hint}\n`;
  const cause = error.cause instanceof Error ? (error.cause.stack ?? "") : "";
  const stack = isDebugging ? `${error.stack ?? ""}\n${cause}\n` : "";
  return `✗ ${error.message} [${error.code}]\n${hint}${stack}`;
}

/** @throws CastleError command/usage: `-o json` prints one document, and following never ends */
export function assertNoJsonWithFollow(output: OutputFormat, flag = "--follow"): void {
  if (output !== "json") return;
  throw new CastleError("command/usage", {
    message: `${flag} streams output, but -o json prints a single document`,
    hint: "use only one of them",
  });
}

export function formatWarnings(warnings: readonly Warning[]): readonly string[] {
  return warnings.map(({ message, hint }) => `! ${message}${hint === undefined ? "" : `\n  → ${hint}`}`);
}
