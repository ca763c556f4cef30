import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { castle, fakeTerminal } from "../../test/fixtures/cli-context.ts";
import { freePort } from "../../test/fixtures/free-ports.ts";
import { buildProxmoxCastle } from "../../test/fixtures/mistakes.ts";
import { findRotation } from "../features/rotate/rotations.ts";
import { app } from "./app.ts";
import { completeWords } from "./completion.ts";
import { createResult } from "./create-result.ts";
import { createCommand, formatWarnings } from "./output.ts";

const cwd = await mkdtemp(join(tmpdir(), "castle-first-"));
afterAll(() => rm(cwd, { recursive: true }));
await writeFile(join(cwd, "castle.yaml"), buildProxmoxCastle({}).replace(':1"', `:${await freePort()}"`));
await mkdir(join(cwd, "apps/web"), { recursive: true });
await mkdir(join(cwd, "lab"));
await writeFile(join(cwd, "lab/castle.yml"), "castle: t-first\nhypervisor: lab\n");
const env = {
  ...fakeTerminal({ cwd }).context.env,
  PROXMOX_VE_API_TOKEN: "a@pve!b=00000000-0000-0000-0000-000000000000",
};
const run = (line: string, more = {}) => castle({ cwd, env: { ...env, ...more } }, ...line.split(" "));

test("before the first castle up, the doctor names that command instead of findings", async () => {
  const { stdout, exit } = await run("doctor");
  expect(exit).toBe(3);
  expect(stdout).toMatch(/^✗ .*has not been created yet.*\n {2}Fix: castle up .*\n1 finding/);
  expect(JSON.parse((await run("doctor -o json")).stdout)).toMatchObject({ kind: "Diagnoses", objects: 0 });
});

test("status says why Proxmox did not answer, and fits the terminal", async () => {
  const { stdout, exit } = await run("status", { COLUMNS: "80" });
  expect(exit).toBe(3);
  expect(stdout).toMatch(/^! .*127.0.0.1.*refused/im);
  expect(stdout).toContain("→ castle up ");
  const rows = stdout.match(/^(NODE|attic-).*/gm) ?? [];
  expect(rows.join()).toMatch(/ROLE.*VERSIONS/);
  expect(rows.filter(({ length }) => length > 80)).toEqual([]);
});

test("the plan of a lab has one line about the lab's differences", async () => {
  const { stdout } = await run("plan -f lab/castle.yml");
  expect(stdout).toMatch(/docs\/reference\/lab.md#how-the-lab-works\n$/);
  expect(stdout).not.toContain("timers");
});

test("init says that the template for Proxmox has examples", async () => {
  const { stdout } = await run("init --proxmox -f new.yaml");
  expect(stdout).toMatch(/only examples.*\nNext: replace them/);
});

test.each([
  ["apps/web", [], "../../castle.yaml"],
  ["lab", [], "castle.yml"],
  [".", ["-f", "lab"], "lab/castle.yml"],
  [".", ["-f", "Castle"], "castle.yaml"],
])("in %s, validate %j names the file %s", async (folder, flags, near) => {
  const { stderr } = await castle({ cwd: join(cwd, folder) }, "validate", ...flags);
  expect(stderr).toContain(`[spec/not-found]\n  → did you mean -f ${near}?`);
});

test.each([
  ["endpoint:", "storage: zfs, endpoint:", "did you mean datastore?"],
  ["endpoint:", "token: hunter2, endpoint:", "export PROXMOX_VE_API_TOKEN="],
  ["endpoint:", "api_token: hunter2, storage: zfs, endpoint:", "export PROXMOX_VE_API_TOKEN="],
  ["{ proxmox:", "{ password: hunter2, proxmox:", "export PROXMOX_VE_API_TOKEN="],
  ["disk:", "cpu: 2, disk:", "did you mean cores?"],
  ["disk:", "RAM: 2GiB, disk:", "did you mean memory?"],
  ["disk:", "size:", "did you mean disk?"],
  ["10.0.2.0/24", '"fd00::/64"', "IPv6 is not supported"],
  ["vip: 10.0.2.10", 'vip: "2001:db8::1"', "IPv6 is not supported"],
])("validate explains %s as %s", async (right, wrong, hint) => {
  await writeFile(join(cwd, "wrong.yaml"), buildProxmoxCastle({}).replace(right, wrong));
  const { stderr, exit } = await run("validate -f wrong.yaml");
  expect(exit).toBe(2);
  expect(stderr).toContain(hint);
  expect(stderr).not.toContain("hunter2");
});

async function complete(line: string) {
  const proposed = await completeWords(app, line.split(" "), fakeTerminal({ cwd }).context);
  return proposed.match(/^\S+/gm) ?? [];
}

test.each([
  ["replace attic-w", ["attic-worker-1"]],
  ["reboot -f lab/castle.yml t-first-cp-1 t-first-w", ["t-first-worker-1", "t-first-worker-2"]],
  ["volumes move photos --to attic-w", ["attic-worker-1"]],
  ["maintenance start ", ["a", "b", "c"]],
  ["rotate s", ["sops-key", "s3"]],
  ["replace -f missing.yaml ", []],
])("castle %s completes to %j", async (line, names) => expect(await complete(line)).toEqual(names));

test("rotate completes every credential", async () => {
  const hint = `specify one of ${(await complete("rotate ")).join(", ")}`;
  expect(() => findRotation("")).toThrow(expect.objectContaining({ hint }));
});

test.each([false, true])(
  "the result repeats a warning unless both streams are one log (%s)",
  async (isLogged) => {
    const reported = [{ message: "Two\nlines", hint: "fix it" }, { message: "This will lose data" }];
    const command = createCommand(async ({ report }) => {
      for (const warning of [...reported, ...reported]) report({ type: "warning", ...warning });
      const text = ["Done", ...formatWarnings([...reported, { message: "This will lose data too" }])].join(
        "\n",
      );
      return createResult({ kind: "SpecWritten", data: { file: "" }, text });
    });
    const { context, stdout, stderr } = fakeTerminal({ cwd, isLogged });
    await command.call(context, {});
    expect(stderr().match(/Two|fix it|lose data/g)).toHaveLength(3);
    expect(stdout()).toBe(
      `Done\n${isLogged ? "" : "! Two\nlines\n  → fix it\n! This will lose data\n"}! This will lose data too\n`,
    );
  },
);
