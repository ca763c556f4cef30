/** The command names to recognize in hints, as opposed to prose such as "castle was started". */
export const COMMAND_WORDS: readonly string[] =
  "adopt alerts app backup certs completion dashboard diff doctor down events ghosts health init kubeconfig kubectl lab leave login maintenance open parts plan publish reboot rebuild reconcile releases render replace reset restore rollback rotate scale secrets selftest shift start status stop talosconfig talosctl up upgrade validate volumes".split(
    " ",
  );
/** Commands that get no -f flag. */
const WITHOUT_FILE = new Set(["init", "lab", "parts"]);
/** Commands without positional arguments, so that any word other than a flag is prose. */
const FLAGS_ONLY =
  /^castle (adopt|app list|backup list|backup(?! (?:list|verify)\b)|certs|down|events|ghosts|health|init|kubeconfig|leave|plan|rebuild|reconcile|selftest|start|status|stop|talosconfig|up|upgrade|validate)(?= [^-])/;
/** Words that start the prose after a command: "castle status shows which machines are on". */
const PROSE =
  /^(&&|again|and|as|brings|builds|checks|compiles|continues|creates|deletes|does|downloads|for|from|identifies|if|includes|installs|is|lists|moves|needs|once|only|or|provides|recreates|removes|reports|restores|resumes|scales|shows?|starts|takes|then|to|which|while|will|wipes|without|with|works|would|writes|adds|\(.*)$/;
/** The start of a command, with any variables that are set for it: "CASTLE_LABS=/srv castle lab down". */
const START = new RegExp(
  String.raw`\b((?:[A-Z][A-Z\d_]*=\S*[^\s,;:] )*)castle (?:${COMMAND_WORDS.join("|")})\b(?!-)`,
);

export interface TextPart {
  readonly text: string;
  readonly isCommand: boolean;
}

/**
 * Splits a hint into prose and commands, so that the commands can be copied.
 * @param file the file to add with -f; undefined for the default file
 */
export function splitCommands(hint: string, file?: string): readonly TextPart[] {
  const parts: TextPart[] = [];
  let rest = hint.replaceAll("`", "");
  for (let found = START.exec(rest); found !== null; found = START.exec(rest)) {
    if (found.index > 0) parts.push({ text: rest.slice(0, found.index), isCommand: false });
    const [, variables = ""] = found;
    const start = found.index + variables.length;
    const command = takeCommand(rest.slice(start));
    parts.push({
      text: variables + (file === undefined ? command : addFile(command, file)),
      isCommand: true,
    });
    rest = rest.slice(start + command.length);
  }
  return rest === "" ? parts : [...parts, { text: rest, isCommand: false }];
}

function takeCommand(text: string): string {
  const bare = FLAGS_ONLY.exec(text)?.[0];
  if (bare !== undefined) return bare;
  const words = text.replace(/\n.*/s, "").split(" ");
  const end = words.findIndex(
    (word, index) => index > 1 && (PROSE.test(word) || /([,;:)]|\w\.)$/.test(words[index - 1] ?? "")),
  );
  return (end < 0 ? words : words.slice(0, end)).join(" ").replace(/[,;:).\s]+$/, "");
}

function addFile(command: string, file: string): string {
  const [, word = ""] = command.split(" ");
  if (WITHOUT_FILE.has(word) || / (-f|--file)\b/.test(command)) return command;
  const quoted = /^[\w./~+:@%-]+$/.test(file) ? file : `'${file.replaceAll("'", String.raw`'\''`)}'`;
  // Arguments after `--` belong to another program.
  const [own = "", ...others] = command.split(" -- ");
  return [`${own} -f ${quoted}`, ...others].join(" -- ");
}
