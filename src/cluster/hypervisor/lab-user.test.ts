import { chmod, mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { castle, fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { parseCastle } from "../../../test/fixtures/proxmox-spec.ts";
import { runUnprivileged } from "../../../test/fixtures/unprivileged.ts";
import { readLabStatus } from "../../features/lab/status.ts";
import { labFoldersFor } from "../context/context.ts";
import { assertLabReadable, labNotRunningError } from "./lab.ts";

const cwd = await mkdtemp(join(tmpdir(), "castle-lab-user-"));
const [closed, open] = [join(cwd, "labs/t-closed"), join(cwd, "labs/t-open")];
await mkdir(open, { recursive: true });
await mkdir(closed, { mode: 0 });
for (const folder of [cwd, join(cwd, "labs"), open]) await chmod(folder, 0o755);
afterAll(() => chmod(closed, 0o700).then(() => rm(cwd, { recursive: true })));
const { context } = fakeTerminal({ cwd, node: "/opt/my node", executable: "/c.js", args: ["doctor"] });

test("a lab whose state this user cannot read is another user's", async () => {
  const spec = {
    castle: parseCastle("castle: t-closed\nhypervisor: lab\n"),
    path: "",
    text: "",
    folder: cwd,
  };
  await expect(runUnprivileged(() => labNotRunningError({ ...context, ...spec }))).rejects.toMatchObject({
    code: "lab/other-user",
    // As for any lab without processes and machines.
    exitCode: 1,
    message: "Lab t-closed belongs to another user, so its state is unknown",
    hint: expect.stringMatching(/: sudo env PATH="\$PATH" '\/opt\/my node' \/c.js doctor$/),
  });
});

const check = (lab: string) =>
  runUnprivileged(() =>
    assertLabReadable(context, { ...labFoldersFor(context, lab), owner: join(closed, "owner") }),
  );

test("an unreadable owner matters only if something of the lab exists", async () => {
  await expect(check("t-open")).rejects.toMatchObject({ code: "lab/other-user", exitCode: 4 });
  await expect(check("t-absent")).resolves.toBeUndefined();
});

test("its status exits like that of a lab that is not up", async () => {
  await expect(runUnprivileged(() => readLabStatus(context, "", "t-closed"))).rejects.toMatchObject({
    code: "lab/other-user",
    exitCode: 3,
  });
});

test("the command for sudo has the same arguments", async () => {
  const { stderr } = await castle({ cwd, executable: "/c.js" }, "lab", "up", "t-absent", "-f", "my lab.yaml");
  expect(stderr).toContain(`sudo env PATH="$PATH" node /c.js lab up t-absent -f 'my lab.yaml'\n`);
});
