import { buildChoiceParser, buildCommand } from "@stricli/core";
import { completionScripts } from "../completion.ts";
import type { CommandLine } from "../context.ts";

const SHELLS = ["bash", "zsh", "fish"] as const;

export const completionCommand = buildCommand({
  docs: {
    brief: "Print the completion script for a shell",
    fullDescription: [
      "Prints a script that completes commands, flags and their values. Load it in your shell's startup file:",
      '  bash: eval "$(castle completion bash)"',
      '  zsh:  eval "$(castle completion zsh)", after compinit',
      "  fish: castle completion fish | source",
    ].join("\n"),
  },
  parameters: {
    positional: {
      kind: "tuple",
      parameters: [
        {
          brief: "bash, zsh or fish",
          placeholder: "SHELL",
          parse: buildChoiceParser(SHELLS),
          proposeCompletions: () => SHELLS,
        },
      ],
    },
  },
  func(this: CommandLine, _: object, shell: (typeof SHELLS)[number]) {
    this.process.stdout.write(completionScripts[shell]);
  },
});
