import { describe, expect, test } from "vitest";
import { app } from "./app.ts";
import { chooseColor, createFileFlagAdder, listCommands, listFlags } from "./command-line.ts";
import { addEnvironmentFlags } from "./environment-flags.ts";

test("--no-color is removed from the command line, but not from the arguments after --", () => {
  expect(chooseColor(["status", "--no-color"], {})).toEqual({ argv: ["status"], color: "never" });
  const passed = ["kubectl", "--", "get", "--no-color"];
  expect(chooseColor(passed, {})).toEqual({ argv: passed, color: "auto" });
});

test.each([{ NO_COLOR: "1" }, { CASTLE_NO_COLOR: "true" }, { TERM: "dumb" }])("%j disables color", (env) => {
  expect(chooseColor([], env).color).toBe("never");
});

test("an empty NO_COLOR does not disable color", () => {
  expect(chooseColor([], { NO_COLOR: "", CASTLE_NO_COLOR: "0" }).color).toBe("auto");
});

const words = (line: string, env: Record<string, string>) =>
  addEnvironmentFlags(app.root, line.split(" "), env).words.join(" ");

describe("addEnvironmentFlags", () => {
  test("adds flags that the command line does not set", () => {
    expect(words("status", { CASTLE_FILE: "lab.yaml", CASTLE_OUTPUT: "json" })).toBe(
      "status --file=lab.yaml --output=json",
    );
  });

  test.each(["status --file a", "status --file=a", "status -f a", "status -f=a"])("%s is kept", (line) => {
    expect(words(line, { CASTLE_FILE: "b" })).toBe(line);
  });

  test("sets a boolean flag for 1, true and yes, but not for 0, false, no or an empty value", () => {
    for (const value of ["1", "true", "yes"]) expect(words("down", { CASTLE_YES: value })).toBe("down --yes");
    for (const value of ["0", "false", "no", ""]) expect(words("down", { CASTLE_YES: value })).toBe("down");
    expect(words("down", { CASTLE_YES: "maybe" })).toBe("down --yes=maybe");
  });

  test("adds only flags that the command has", () => {
    expect(words("parts import a.tar", { CASTLE_FILE: "x", CASTLE_YES: "1" })).toBe("parts import a.tar");
    expect(words("secrets", { CASTLE_FILE: "x" })).toBe("secrets --file=x");
    expect(words("secrets -o json", { CASTLE_FILE: "x" })).toBe("secrets -o json --file=x");
    expect(words("parts build", { CASTLE_INSTALL_TOOLS: "1" })).toBe("parts build --install-tools");
    expect(words("lab down mine", { CASTLE_KEEP_DISKS: "1" })).toBe("lab down mine --keep-disks");
  });

  test("does not change the arguments after --", () => {
    expect(words("kubectl -- get -f x", { CASTLE_FILE: "y" })).toBe("kubectl --file=y -- get -f x");
  });

  test.each(["--help", "down --help", "lab", "nonsense", "lab nonsense"])("castle %s is kept", (line) => {
    expect(words(line, { CASTLE_FILE: "x", CASTLE_YES: "1" })).toBe(line);
  });

  test("every flag of every command has a variable of its own", () => {
    for (const { name, command } of listCommands(app.root)) {
      const variables = listFlags(command).map(({ variable }) => variable);
      expect([name, ...new Set(variables)]).toEqual([name, ...variables]);
      for (const variable of variables) expect(variable).toMatch(/^CASTLE_[A-Z_]+$/);
    }
  });

  test("a variable for a flag is not also one of castle's other variables", () => {
    const others = new Set([
      "CASTLE_LABS",
      "CASTLE_PARTS",
      "CASTLE_DEBUG",
      "CASTLE_GO_CACHES",
      "CASTLE_AGE_IDENTITY",
      "CASTLE_GIT_TOKEN",
      "CASTLE_MONITORING_WEBHOOK",
    ]);
    const all = listCommands(app.root).flatMap(({ command }) =>
      listFlags(command).map((flag) => flag.variable),
    );
    expect(all.filter((variable) => others.has(variable))).toEqual([]);
  });
});

const withFlag = (line: string, text: string) => createFileFlagAdder(app.root, line.split(" "))(text);

describe("castle commands in printed text", () => {
  test.each([
    ["castle up", "castle up -f lab.yaml"],
    [
      "castle status shows it; castle ghosts --cure",
      "castle status -f lab.yaml shows it; castle ghosts -f lab.yaml --cure",
    ],
    ["castle kubectl -- -n x edit service y", "castle kubectl -f lab.yaml -- -n x edit service y"],
    ["castle secrets sync", "castle secrets sync -f lab.yaml"],
    ["castle secrets", "castle secrets -f lab.yaml"],
    [
      "castle down --yes && castle rebuild --yes",
      "castle down -f lab.yaml --yes && castle rebuild -f lab.yaml --yes",
    ],
  ])("%s gets the -f flag of the command line", (text, named) => {
    expect(withFlag("doctor -f lab.yaml", text)).toBe(named);
  });

  test.each([
    "castle parts import parts.tar",
    "castle init -f other.yaml writes one",
    "castle.yaml of castle fortress",
    "a castle updates",
  ])("%s is not changed", (text) => expect(withFlag("doctor -f lab.yaml", text)).toBe(text));

  test.each([
    "status --file lab.yaml",
    "status --file=lab.yaml",
    "down -yf lab.yaml",
    "status -f a -f lab.yaml",
  ])("get -f from castle %s", (line) => expect(withFlag(line, "castle up")).toBe("castle up -f lab.yaml"));

  test.each(["status", "status -f castle.yaml", "kubectl -- apply -f lab.yaml"])(
    "get no -f flag when the command line is castle %s",
    (line) => expect(withFlag(line, "castle up")).toBe("castle up"),
  );

  test("a file name with shell metacharacters is quoted", () => {
    expect(createFileFlagAdder(app.root, ["status", "-f", "my $1 lab's.yaml"])("castle up")).toBe(
      String.raw`castle up -f 'my $1 lab'\''s.yaml'`,
    );
    expect(createFileFlagAdder(app.root, ["status", "--file=~old.yaml"])("castle up")).toBe(
      "castle up -f '~old.yaml'",
    );
  });
});

test("the variables that act as flags are named, without their values", () => {
  const env = { CASTLE_TO: "s3://private", CASTLE_FILE: "x", CASTLE_YES: "1" };
  expect(addEnvironmentFlags(app.root, ["render", "-f", "y"], env).notice).toBe(
    "Using flags from the environment: CASTLE_TO (--to)",
  );
});

test("with CASTLE_DRY_RUN, every command runs dry, is refused, or only reads", () => {
  const unaffected = listCommands(app.root).flatMap(({ name }) => {
    const argv = name.split(" ").slice(1);
    const { words, refusal } = addEnvironmentFlags(app.root, argv, { CASTLE_DRY_RUN: "1" });
    return refusal !== undefined || words.includes("--dry-run") ? [] : argv.join(" ");
  });
  expect(unaffected.join(", ")).toBe(
    "status, app list, open, releases, validate, plan, diff, secrets list, secrets history, certs, backup list, backup files, volumes list, dashboard, health, doctor, events, lab status, lab logs, parts list, parts verify, completion",
  );
  expect(addEnvironmentFlags(app.root, ["rollback"], { CASTLE_DRY_RUN: "0" }).refusal).toBeUndefined();
});

test("every command that asks for confirmation has --dry-run", () => {
  const lacking = listCommands(app.root).filter(({ command }) => {
    const flags = new Set(listFlags(command).map(({ flag }) => flag));
    return flags.has("--yes") && !flags.has("--dry-run");
  });
  // As in npm init, its --yes skips questions, and confirms nothing.
  expect(lacking.map(({ name }) => name)).toEqual(["castle init"]);
});
