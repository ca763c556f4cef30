import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { afterEach, beforeEach, expect, it } from "vitest";
import { parse } from "yaml";
import { castle } from "../../../test/fixtures/cli-context.ts";
import { generateKey } from "../../clients/secrets/age.ts";

const NAS = "sftp://castle@127.0.0.1:1/backups";
const HOOK = "https://hook.lan/hunter2hunter2";
let cwd = "";

beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-prompt-"));
});
afterEach(() => rm(cwd, { recursive: true }));

const readSpec = async () => parse(await readFile(join(cwd, "castle.yaml"), "utf8").catch(() => ""));

type Typed = string | ((identityFile: string) => string);

/** Runs castle init on a terminal, and types one of `answers` at each question. */
async function init(answers: Typed[], ...flags: string[]) {
  const stdin = Object.assign(new PassThrough(), { isTTY: true });
  let screen = "";
  const answer = async () => {
    const typed = answers.shift() ?? "\u0004";
    const [, path = ""] = /It is in\n +(.+)/.exec(screen) ?? [];
    stdin.write(typeof typed === "string" ? typed : typed(await readFile(path, "utf8")));
  };
  const write = (text: string) => {
    screen += text;
    if (text.endsWith(": ")) setImmediate(() => void answer());
  };
  const process = { stdin, stdout: { write }, stderr: { write } };
  const { exit } = await castle({ cwd, process, interactive: true }, "init", ...flags);
  expect(answers).toEqual([]);
  return { exit, screen };
}

it("writes a schedule and a receiver, and shows or leaves no secret in the clear", async () => {
  const other = (await generateKey()).reveal();
  const { exit, screen } = await init([
    "nas.lan:/backups\r",
    `${NAS}\r`,
    "\r",
    "Webhook\r",
    "hunter2hunter2\r",
    `${HOOK}\r`,
    "\r",
    `${other}\r`,
    (file) => `${file.trim().slice(0, -1)}\r`,
    // The whole file, without its last newline.
    (file) => file.trim(),
  ]);
  expect(exit).toBe(0);
  expect(screen).toMatch(/Expected sftp[^]*That is not an HTTP[^]*another identity[^]*identity is correct/);
  expect(screen).not.toMatch(/hunter2|AGE-SECRET-KEY-1|not synced/);
  expect(await readSpec()).toMatchObject({
    backup: { to: NAS, schedule: "0 3 * * *" },
    monitoring: { receivers: { webhook: `\${WEBHOOK_URL}` } },
  });
  for (const name of await readdir(cwd, { recursive: true }))
    expect(await readFile(join(cwd, name), "utf8").catch(() => "")).not.toContain("hunter2");
  await castle({ cwd }, "secrets", "get", "WEBHOOK_URL", "url");
  expect(await readFile(join(cwd, "url"), "utf8")).toBe(HOOK);
});

it("promises no schedule for a folder, and warns if the identity is not checked", async () => {
  const { screen } = await init(["/mnt/usb #1\r", "skip\r"]);
  expect(screen).toMatch(/lost with this computer[^]*No backup is scheduled/);
  expect((await readSpec()).backup).toEqual({
    to: "/mnt/usb #1",
    keepDays: 7,
    keepDaily: 14,
    keepWeekly: 8,
    keepMonthly: 12,
  });
});

it.each(["\u0003", "\u0004"])("writes no configuration after the key %j", async (key) => {
  expect((await init([`${NAS}\r`, key])).screen).toContain("command/interrupted");
  expect(await readSpec()).toBeNull();
});

it.each([["--yes"], ["-o", "json"]])("asks nothing with %s, and creates no identity", async (...flags) => {
  expect(await init([], ...flags, "--backup-to", "s3://backups", "--notify", "ntfy")).toMatchObject({
    exit: 0,
  });
  expect(await readdir(cwd)).toEqual(["castle.yaml"]);
  expect((await readSpec()).monitoring).toEqual({ receivers: { ntfy: `\${NTFY_URL}` } });
});

it.each([
  ["--notify", "ntfy"],
  ["--backup-to", "sftp://castle:hunter2@nas.lan/backups"],
  ["--backup-to", "smb://nas.lan/backups"],
  ["--backup-to", ""],
])("refuses %s %s", async (...flags) => {
  const { exit, screen } = await init([], ...flags);
  expect([exit, await readSpec()]).toEqual([2, null]);
  expect(screen).not.toContain("hunter2");
});
