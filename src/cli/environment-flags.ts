import { CastleError } from "../support/errors/castle-error.ts";
import {
  type CommandFlag,
  findCommand,
  listCommands,
  listFlags,
  splitWords,
  type Target,
} from "./command-line.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const HELP_FLAGS = new Set(["--help", "-h", "--help-all", "--helpAll"]);
const DRY_RUN = "CASTLE_DRY_RUN";
const OFF = /^(|0|false|no)$/i;
/** Commands that change neither a cluster nor the user's files. */
const READ_ONLY =
  /^castle (status|open|releases|validate|plan|diff|certs|dashboard|health|doctor|events|completion|\w+ (list|files|history|status|logs|verify))$/;

export interface ExtendedWords {
  readonly words: string[];
  /** Names each variable that acts as a flag, without its value. */
  readonly notice?: string;
  /** The command must not run. */
  readonly refusal?: CastleError;
}

/**
 * Adds flags from the environment: `CASTLE_FILE=x castle status` is `castle status --file x`, `CASTLE_YES=1 castle
 * down` is `castle down --yes`. The command line takes precedence. Every flag has a variable. Words after `--` stay
 * unchanged.
 */
export function addEnvironmentFlags(root: Target, argv: readonly string[], env: Environment): ExtendedWords {
  const { own, passedOn } = splitWords(argv);
  const command = findCommand(root, own);
  if (command === undefined || own.some((word) => HELP_FLAGS.has(word))) return { words: [...argv] };
  const flags = listFlags(command);
  const added = flags.flatMap((flag) => {
    const value = env[flag.variable] ?? "";
    if (value === "" || isGiven(flag, own) || (flag.boolean && OFF.test(value))) return [];
    // stricli reports any other value of a switch.
    const word = flag.boolean && /^(1|true|yes)$/i.test(value) ? flag.flag : `${flag.flag}=${value}`;
    return [{ ...flag, word }];
  });
  const words = [...own, ...added.map(({ word }) => word), ...passedOn];
  const lacksDryRun = !OFF.test(env[DRY_RUN] ?? "") && flags.every(({ variable }) => variable !== DRY_RUN);
  // Hidden commands are started by castle itself.
  const name = lacksDryRun
    ? listCommands(root).find((listed) => listed.command === command)?.name
    : undefined;
  if (name !== undefined && !READ_ONLY.test(name)) {
    const refusal = new CastleError("command/usage", {
      message: `${DRY_RUN} is set, but ${name} has no dry run; nothing was changed`,
      hint: `to run it, unset ${DRY_RUN}`,
    });
    return { words, refusal };
  }
  const names = added.map(({ flag, variable }) => `${variable} (${flag})`).join(", ");
  return { words, ...(names !== "" && { notice: `Using flags from the environment: ${names}` }) };
}

function isGiven({ flag, alias }: CommandFlag, words: readonly string[]): boolean {
  return words.some(
    (word) =>
      word === flag ||
      word.startsWith(`${flag}=`) ||
      (alias !== undefined && /^-[a-z]+(=|$)/i.test(word) && word.split("=", 1)[0]?.includes(alias) === true),
  );
}
