import { type Application, proposeCompletions } from "@stricli/core";
import { findCommand, findFileFlag, listCommands } from "./command-line.ts";
import type { CommandLine } from "./context.ts";

/** The scripts call `castle __complete WORD…`, so they stay valid when castle is updated. */
export const COMPLETE_COMMAND = "__complete";

/** Each script falls back to file names where castle proposes nothing. */
export const completionScripts = {
  bash: `_castle() {
  local word words=()
  # Bash splits --flag=value into three words.
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD}"; do
    [[ $word == = ]] || words+=("$word")
  done
  [[ $word == = ]] && words+=("")
  COMPREPLY=($(castle ${COMPLETE_COMMAND} "\${words[@]}" 2>/dev/null | cut -f1))
}
complete -o default -F _castle castle
`,
  zsh: `#compdef castle
_castle() {
  local -a typed proposals
  typed=("\${(@Q)words[2,CURRENT-1]}")
  compset -P '--[^=]#=' && typed+=("\${IPREFIX%=}")
  proposals=(\${(f)"$(castle ${COMPLETE_COMMAND} "\${typed[@]}" "$PREFIX" 2>/dev/null | tr '\\t' :)"})
  _describe castle proposals || _files
}
if [[ $funcstack[1] == _castle ]]; then _castle; else compdef _castle castle; fi
`,
  fish: `function __castle_complete
    set -l typed (commandline -opc)
    set -l word (commandline -ct)
    set -l flag (string match -r -- '^--[^=]+=' "$word")
    set word (string replace -r -- '^--[^=]+=' '' "$word")
    set -g __castle_proposals "$flag"(castle ${COMPLETE_COMMAND} $typed[2..] (string split -n -- = "$flag") "$word" 2>/dev/null)
    set -q __castle_proposals[1]
end
complete -c castle -f -n __castle_complete -a '$__castle_proposals'
`,
};

/** Proposes completions of the last word, one a line: the word, a tab, and its description. */
export async function completeWords(
  app: Application<CommandLine>,
  words: readonly string[],
  context: CommandLine,
): Promise<string> {
  const wantsFlag = words.at(-1)?.startsWith("-") === true;
  const found = findCommand(app.root, words.slice(0, -1));
  // In a group with a default command, stricli proposes only that command's arguments.
  const typed = ["castle", ...words.slice(0, -1)].join(" ");
  const commands = listCommands(app.root).flatMap(({ name, command: { brief } }) =>
    found !== undefined && name.startsWith(`${typed} ${words.at(-1) ?? ""}`)
      ? [{ kind: "routing-target:command", completion: name.slice(typed.length + 1), brief }]
      : [],
  );
  const listNames = async (placeholder: string) => {
    const { readBareSpec } = await import("../cluster/config/spec-file.ts");
    const file = findFileFlag(words) ?? context.env["CASTLE_FILE"] ?? "castle.yaml";
    const { nodes, sites = [] } = (await readBareSpec({ ...context, report: () => {} }, file)).castle;
    const hosts = nodes.map(({ name, host, metal }) => (metal === undefined ? host : name));
    const named = placeholder === "SITE" ? sites : nodes;
    return placeholder === "HOST" ? [...new Set(hosts)] : named.map(({ name }) => name);
  };
  return [...commands, ...(await proposeCompletions(app, words, { ...context, listNames }))]
    .filter(({ kind, completion }) => kind !== "argument:flag" || (wantsFlag && completion !== "--"))
    .map(({ completion, brief }) => `${completion}\t${brief}\n`)
    .join("");
}
