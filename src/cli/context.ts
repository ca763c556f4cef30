import type { CommandContext } from "@stricli/core";
import type { HostContext } from "../cluster/context/context.ts";

/** The command line and its terminal, as src/cli/main.ts reads them from the process. */
export interface CommandLine extends CommandContext, Omit<HostContext, "report"> {
  readonly process: CastleProcess;
  /** Standard error is a terminal, so live progress can be drawn. */
  readonly interactive: boolean;
  /** Both streams go to one file or pipe, or to the log of a CI job. */
  readonly isLogged?: boolean;
  /** Colors may be used on standard error. */
  readonly color: boolean;
  /** Aborted by SIGTERM or SIGHUP, which, unlike Ctrl-C, may not reach the programs that castle has started. */
  readonly terminated: AbortSignal;
  /** Adds `-f FILE` of this command line to castle's own commands in a text; used for all output. */
  readonly addFileFlag: (text: string) => string;
  /** Runs another command in this process. */
  readonly runWords?: (context: CommandLine, words: readonly string[]) => Promise<void>;
  /** Receives the progress of such a command, instead of standard error. */
  readonly parentReport?: HostContext["report"];
  /** Only during completion: the names in castle.yaml for NODE, HOST, or SITE. */
  readonly listNames?: (placeholder: string) => Promise<readonly string[]>;
  /** Only in tests, which check it against its schema: gets a command's document as JSON, even if text is printed. */
  readonly recordDocument?: ((json: string) => void) | undefined;
}

/** What a command works with. */
export interface Context extends CommandLine, HostContext {
  /** Frees the terminal of live progress for a question. */
  readonly pauseProgress?: <T>(work: () => Promise<T>) => Promise<T>;
}

export interface CastleProcess {
  readonly stdout: Output;
  readonly stderr: Output;
  readonly stdin: NodeJS.ReadableStream & { readonly isTTY?: boolean };
  readonly env?: Readonly<Record<string, string>>;
  exitCode?: number | string | null;
}

export interface Output {
  write(text: string): unknown;
  readonly isTTY?: boolean;
  readonly columns?: number;
}
