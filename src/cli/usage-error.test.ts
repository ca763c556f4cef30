import { tmpdir } from "node:os";
import { expect, test } from "vitest";
import { castle } from "../../test/fixtures/cli-context.ts";

const run = (line: string) => castle({ cwd: tmpdir() }, ...line.split(" "));

test.each([
  ["create", "up"],
  ["apply", "up"],
  ["update", "up"],
  ["Up", "up"],
  ["destroy", "down"],
  ["delete", "down, kubectl"],
  ["delete app blog", "app remove"],
  ["list backups", "backup list"],
  ["get pods", "kubectl"],
  ["stauts", "status"],
  ["restart", "reboot"],
  ["verify", "backup verify, parts verify"],
  ["backup ls", "backup list"],
  ["volumes rm photos", "volumes delete"],
  ["lab destroy", "lab down"],
  ["help create", "up"],
  ["rest", "restore"],
  ["revert", ""],
  ["preset", ""],
  ["lab stop", "stop"],
])("castle %s suggests %j, and runs nothing", async (line, commands) => {
  const { stdout, stderr, exit } = await run(line);
  expect({ stdout, exit }).toEqual({ stdout: "", exit: 2 });
  expect(stderr).toMatch(/^✗ castle .*has no command \w+ \[command\/usage\]\n {2}→ /);
  expect(stderr.match(/(?<=did you mean castle )[^?]+/g)?.join(", ") ?? "").toBe(commands);
});

test.each([
  ["up --dryrun", "castle up has no flag --dryrun", "did you mean --dry-run?"],
  ["up -dry-run", "castle up has no flag -dry-run", "did you mean --dry-run?"],
  ["up -yes", "castle up has no flag -yes", "did you mean --yes?"],
  ["up --token=hunter2", "castle up has no flag --token", "castle up --help"],
  ["status -A", "castle status has no flag -A", "castle status --help"],
  ["--verison", "castle has no flag --verison", "did you mean --version?"],
  ["-f castle.yaml up", "castle has no flag -f", "put flags after the command"],
  ["validate a.yml", "castle validate does not take the argument a.yml", "castle validate -f a.yml"],
  ["backup a.yaml", "castle backup does not take the argument a.yaml", "castle backup -f a.yaml"],
  ["replace", "castle replace needs NODE", "castle replace --help"],
  ["volumes move a", "castle volumes move needs a value for --to", "castle volumes move --help"],
  ["status -o yaml", "--output is yaml, expected text or json", "castle status --help"],
  ["up --yes --yes", "--yes is given more than once", "castle up --help"],
  ["scale --workers x", "--workers is not valid: x is not a whole number", "castle scale --help"],
  ["secrets set KEY hunter2", "castle secrets set reads the value from standard input", "castle secrets set"],
])("castle %s: %s", async (line, message, hint) => {
  const { stderr, exit } = await run(line);
  expect(stderr).toContain(`✗ ${message} [command/usage]\n  → ${hint}`);
  expect(stderr).not.toContain("hunter2");
  expect(exit).toBe(2);
});

test("with -o json, the document has the message", async () => {
  const { stdout, exit } = await run("status -o json --nope");
  expect(JSON.parse(stdout)).toMatchObject({
    code: "command/usage",
    message: "castle status has no flag --nope",
  });
  expect(exit).toBe(2);
});
