import {
  type BaseArgs,
  buildCommand,
  buildRouteMap,
  type Command,
  type CommandBuilderArguments,
  type CommandFunction,
  type TypedCommandFlagParameters,
  type TypedPositionalParameters,
} from "@stricli/core";
import type { CommandLine } from "./context.ts";

/** Builds a group of commands. */
export const defineRoutes = buildRouteMap<string, CommandLine>;

const ALIASES = { f: "file", o: "output", y: "yes" };

/** A fixed number of arguments is an array; any number of them is stricli's `{ kind: "array" }`. */
type Positional<Args> = Unwrap<TypedPositionalParameters<Args, CommandLine>>;
type Unwrap<Parameters> = Parameters extends { parameters: infer List } ? List : Parameters;

type Definition<
  Flags extends Readonly<Partial<Record<keyof Flags, unknown>>>,
  Args,
> = TypedCommandFlagParameters<Flags, CommandLine> & {
  readonly brief: string;
  readonly fullDescription?: string;
} & ([] extends Args
    ? { readonly positional?: Positional<Args> }
    : { readonly positional: Positional<Args> });

/** Builds a command whose flags and arguments are checked against its handler. It gets -f, -o, and -y by default. */
export function defineCommand<
  const Flags extends Readonly<Partial<Record<keyof Flags, unknown>>>,
  const Args extends BaseArgs = [],
>(
  definition: NoInfer<Definition<Flags, Args>> & {
    readonly loader: () => Promise<CommandFunction<Flags, Args, CommandLine>>;
  },
): Command<CommandLine> {
  const { brief, fullDescription, flags, positional, loader } = definition;
  const aliases =
    definition.aliases ??
    Object.fromEntries(Object.entries(ALIASES).filter(([, name]) => name in (flags ?? {})));
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- stricli's conditional types do not resolve for a type parameter
  return buildCommand({
    docs: { brief, fullDescription },
    parameters: {
      flags,
      aliases,
      positional: Array.isArray(positional) ? { kind: "tuple", parameters: positional } : positional,
    },
    loader,
  } as CommandBuilderArguments<Flags, Args, CommandLine>);
}
