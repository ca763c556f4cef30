import type { CommandLine } from "./context.ts";

interface SwitchFlag {
  readonly kind: "boolean";
  readonly brief: string;
  readonly default: false;
  readonly withNegated: false;
}

/** An argument, or the value of a flag. */
interface Parameter<Value> {
  readonly parse: (text: string) => Value;
  readonly brief: string;
  readonly placeholder: string;
}

export interface OptionalFlag<Value> extends Parameter<Value> {
  readonly kind: "parsed";
  readonly optional: true;
}

interface DefaultFlag<Value> extends Parameter<Value> {
  readonly kind: "parsed";
  readonly default: string;
}

/** A boolean flag, off by default. */
export function switchFlag(brief: string): SwitchFlag {
  return { kind: "boolean", brief, default: false, withNegated: false } as const;
}

/** An optional flag with a value. */
export function parsedFlag<Value>(
  placeholder: string,
  brief: string,
  parse: (text: string) => Value,
): OptionalFlag<Value> {
  return { kind: "parsed", parse, brief, placeholder, optional: true } as const;
}

/** A flag with a value, which is parsed from `fallback` if the flag is absent. */
export function defaultFlag<Value>(
  placeholder: string,
  brief: string,
  parse: (text: string) => Value,
  fallback: string,
): DefaultFlag<Value> {
  return { kind: "parsed", parse, brief, placeholder, default: fallback } as const;
}

/** An optional flag with any text. */
export function textFlag(placeholder: string, brief: string): OptionalFlag<string> {
  return parsedFlag(placeholder, brief, String);
}

/** An optional flag with values that are separated by commas. */
export function listFlag<Value>(
  placeholder: string,
  brief: string,
  parse: (text: string) => Value,
): OptionalFlag<Value> & { readonly variadic: "," } {
  return { ...parsedFlag(placeholder, brief, parse), variadic: "," } as const;
}

/** A positional argument with any text. */
export function argument(placeholder: string, brief: string): Parameter<string> {
  return { parse: String, brief, placeholder } as const;
}

/** A name from castle.yaml, which the shell completes. */
export function nameArgument(
  placeholder: "NODE" | "HOST" | "SITE",
  brief: string,
): Parameter<string> & { readonly proposeCompletions: (this: CommandLine) => Promise<readonly string[]> } {
  async function proposeCompletions(this: CommandLine) {
    return (await this.listNames?.(placeholder).catch(() => [])) ?? [];
  }
  return { ...argument(placeholder, brief), proposeCompletions };
}

export function optionalArgument(
  placeholder: string,
  brief: string,
): Parameter<string> & { readonly optional: true } {
  return { ...argument(placeholder, brief), optional: true } as const;
}

/** Flags with the same meaning in every command. */
export const fileFlag = {
  file: defaultFlag("FILE", "Cluster configuration file", String, "castle.yaml"),
} as const;

export type OutputFormat = "text" | "json";

export const outputFlag = {
  output: {
    kind: "enum",
    values: ["text", "json"],
    brief: "Output format",
    default: "text",
  },
} as const;

export const yesFlag = {
  yes: switchFlag("Do not ask for confirmation"),
} as const;

export const dryRunFlag = {
  dryRun: switchFlag("Only show what would be done"),
} as const;

/** For commands that read a cluster. */
export const clusterFlags = { ...fileFlag, ...outputFlag } as const;

/** For commands that change a cluster. */
export const changeFlags = { ...clusterFlags, ...yesFlag, ...dryRunFlag } as const;

export const keyLossFlag = {
  acceptKeyLoss: switchFlag("Create new keys even if only this checkout or this CI job would have them"),
} as const;

/** For commands that wipe, delete, or overwrite volumes on the way to something else. */
export const dataLossFlag = {
  acceptDataLoss: switchFlag("Go on although data cannot be saved first, and lose what no backup has"),
} as const;

export const installToolsFlag = {
  installTools: switchFlag(
    "Install missing system packages, and download OpenTofu if Terraform is not installed",
  ),
} as const;

export const insecureRegistryFlag = {
  insecureRegistry: textFlag("HOSTS", "Registries that use plain HTTP, as HOST[:PORT], separated by commas"),
} as const;

/** @throws Error that stricli shows */
export function parseWholeNumber(text: string): number {
  if (/^\d+$/.test(text)) return Number(text);
  throw new Error(`${text} is not a whole number`);
}

/** Seconds on the command line, milliseconds in the program. */
export const timeoutFlag = {
  timeout: defaultFlag(
    "SECONDS",
    "Timeout for each wait, such as a node's boot; doubled for Kubernetes",
    parseMilliseconds,
    "300",
  ),
} as const;

const { default: defaultSeconds, ...withoutDefault } = timeoutFlag.timeout;

/** For operations that start machines, whose default depends on the hypervisor. */
export const machineTimeoutFlag = {
  timeout: {
    ...withoutDefault,
    brief: `${withoutDefault.brief} (default: ${defaultSeconds})`,
    optional: true,
  },
} as const;

function parseMilliseconds(text: string): number {
  const seconds = Number(text);
  if (Number.isInteger(seconds) && seconds > 0) return seconds * 1000;
  throw new SyntaxError(`${text} is not a whole number of seconds above 0`);
}

/** For operations that drain and restart nodes. */
export const ignoreBudgetsFlag = {
  ignoreBudgets: listFlag(
    "BUDGETS",
    "Stop the pods of these PodDisruptionBudgets if they block a drain, as NAMESPACE/NAME, separated by commas",
    parseBudget,
  ),
} as const;

function parseBudget(text: string): string {
  if (/^[a-z\d-]{1,63}\/[^\s/]{1,253}$/.test(text)) return text;
  throw new SyntaxError("specify each budget as NAMESPACE/NAME, such as shop/db-primary");
}

export interface BudgetFlags {
  readonly ignoreBudgets?: readonly string[];
}

/** For operations that wipe nodes: permission to wipe them does not include permission to discard commits. */
export const overwriteFlag = {
  overwrite: switchFlag(
    "Overwrite manual changes in castle's folder of the GitOps repository, and remove alert receivers that castle.yaml lacks",
  ),
} as const;

/** For operations that can configure, wipe, or delete machines. */
export const untestedFlag = {
  allowUntested: listFlag(
    "RELEASES",
    "Accept these minor releases that castle was not tested with, as talos-1.N or kubernetes-1.N, separated by commas",
    parseRelease,
  ),
} as const;

function parseRelease(text: string): string {
  if (/^(?:talos|kubernetes)-1\.\d+$/.test(text)) return text;
  throw new SyntaxError("specify each minor release as talos-1.N or kubernetes-1.N");
}

/** For operations that change a cluster's nodes or their addresses. */
export const nodeChangeFlags = {
  ...clusterFlags,
  ...yesFlag,
  ...dataLossFlag,
  ...overwriteFlag,
  ...dryRunFlag,
  ...installToolsFlag,
  ...insecureRegistryFlag,
  ...machineTimeoutFlag,
  ...untestedFlag,
} as const;

/** The argument that selects one of the file's sites. */
export const sitePositional = {
  ...nameArgument("SITE", "The site's name; required if the file has several"),
  optional: true,
} as const;

/**
 * The values that a command receives for its flags. For example, `FlagValues<typeof fileFlag & typeof ignoreBudgetsFlag>`
 * is `{ file: string; ignoreBudgets?: readonly string[] }`.
 */
export type FlagValues<Flags> = {
  readonly [Name in Exclude<keyof Flags, OptionalNames<Flags>>]: FlagValue<Flags[Name]>;
} & { readonly [Name in OptionalNames<Flags>]?: FlagValue<Flags[Name]> };

type OptionalNames<Flags> = {
  [Name in keyof Flags]: Flags[Name] extends { optional: true } ? Name : never;
}[keyof Flags];

type FlagValue<Flag> = Flag extends { variadic: string } ? readonly OneValue<Flag>[] : OneValue<Flag>;

type OneValue<Flag> = Flag extends { parse: (text: string) => infer Value }
  ? Value
  : Flag extends { values: readonly (infer Choice)[] }
    ? Choice
    : boolean;

export interface FileFlags {
  readonly file: string;
}

export interface OutputFlags {
  readonly output: OutputFormat;
}

export interface YesFlags {
  readonly yes: boolean;
}

export interface RegistryFlags {
  readonly insecureRegistry?: string;
}
