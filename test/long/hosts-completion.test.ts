import { mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ROOT } from "../suite.ts";

const home = await mkdtemp(join(tmpdir(), "castle-completion-"));
const tmux = (...args: string[]) =>
  execa("tmux", ["-S", join(home, "tmux"), ...args], {
    cwd: home,
    env: { HOME: home, PATH: `${home}:${process.env["PATH"]}` },
  });

beforeAll(async () => {
  for (const program of ["tmux", "zsh", "fish"]) {
    await execa("sh", [
      "-c",
      `command -v ${program} || apt-get install -y -q --no-install-recommends ${program}`,
    ]);
  }
  await symlink(join(ROOT, "bin/castle.js"), join(home, "castle"));
  await writeFile(join(home, "my rack.yaml"), "");
  // Otherwise fish starts a background process that parses all manual pages.
  await mkdir(join(home, ".local/share/fish/generated_completions"), { recursive: true });
});

afterAll(async () => {
  await tmux("kill-server");
  await rm(home, { recursive: true, force: true });
});

describe.each([
  ["bash", "--norc", 'unset HISTFILE; eval "$(castle completion bash)"'],
  ["zsh", "-f", 'bindkey -e; autoload compinit; compinit -uD; eval "$(castle completion zsh)"'],
  ["fish", "--private", "set fish_autosuggestion_enabled 0; castle completion fish | source"],
])("%s", (shell, flag, setup) => {
  const type = (...keys: string[]) => tmux("send-keys", "-t", `${shell}:`, ...keys);
  const readScreen = async () => (await tmux("capture-pane", "-p", "-t", `${shell}:`)).stdout;

  test("loads the script", async () => {
    await tmux("new-session", "-d", "-s", shell, "-x", "200", shell, flag);
    await type(`${setup} && echo load''ed`, "Enter");
    await expect.poll(readScreen).toContain("loaded");
  });

  test.each([
    ["valid", "validate"],
    ["lab pow", "lab power"],
    ["up --inst", "up --install-tools"],
    ["status -o j", "status -o json"],
    ["status --output=j", "status --output=json"],
    ["plan -f my", String.raw`plan -f my\ rack.yaml`],
    ["plan --file=x --out", "plan --file=x --output"],
    ["completion z", "completion zsh"],
  ])("completes castle %s", async (typed, completed) => {
    await type("C-u", `castle ${typed}`, "Tab");
    await expect.poll(readScreen).toContain(`castle ${completed}`);
  });
});
