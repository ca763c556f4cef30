import { existsSync } from "node:fs";
import { mkdir, readFile, symlink } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { type Hook, withHooks } from "../../src/cluster/backup/volumes/run-hooks.ts";
import type { StepEvent } from "../../src/support/journal/step.ts";
import { openLocalMover } from "../fixtures/local-mover.ts";

const FOLDERS = (process.env["PATH"] ?? "").split(delimiter);
const locate = (name: string) => FOLDERS.map((folder) => join(folder, name)).find(existsSync) ?? "";
const HOOK = { namespace: "shop", pod: "db-0", container: "db", timeout: "60", claims: [] };

/** A container with these shells, of which the first is also `sh`. */
async function openContainer(shells: readonly string[]) {
  const { api, disk } = await openLocalMover();
  const bin = join(disk, "bin");
  await mkdir(bin);
  await symlink(locate(shells[0] ?? ""), join(bin, "sh"));
  for (const name of [...shells, "cat", "head", "timeout", "true", "yes"])
    await symlink(locate(name), join(bin, name));
  vi.stubEnv("PATH", bin);
  onTestFinished(() => void vi.unstubAllEnvs());
  const events: StepEvent[] = [];
  const run = { signal: new AbortController().signal, report: (event: StepEvent) => void events.push(event) };
  const readLog = () => readFile(join(disk, "../log"), "utf8");
  const backUp = (commands: Partial<Hook>) =>
    withHooks(api, { ...run, hooks: [{ ...HOOK, before: ": >log", after: "", ...commands }] }, readLog);
  return { backUp, readLog, events };
}

for (const shells of [["dash", "bash"], ["bash"], ["busybox"]]) {
  describe.skipIf(shells.some((name) => locate(name) === ""))(`with ${shells.join(" and ")}`, () => {
    it("a command that fails inside a pipe has failed", async () => {
      const { backUp, readLog } = await openContainer(shells);
      const failing = "{ echo denied >&2; exit 7; } | cat >dump";
      await expect(backUp({ before: failing, after: "echo thaw >log" })).rejects.toThrow(
        "backup-before of pod shop/db-0 failed with exit code 7: denied",
      );
      expect(await readLog()).toBe("thaw\n");
      await expect(backUp({ after: failing })).rejects.toThrow(/backup-after .* exit code 7: denied/);
    });

    it("a pipe that works passes", async () => {
      const { backUp, events } = await openContainer(shells);
      expect(await backUp({ before: "echo rows | cat >log" })).toBe("rows\n");
      expect(events).toEqual([]);
    });

    it("a reader that ends early is explained, and the advice works", async () => {
      const { backUp } = await openContainer(shells);
      await expect(backUp({ before: "yes | head -n 1 >log" })).rejects.toThrow("{ COMMAND || true; } | head");
      expect(await backUp({ before: "{ yes || true; } | head -n 1 >log" })).toBe("y\n");
    });
  });
}

describe.skipIf(locate("dash") === "" || locate("bash") === "")("dash", () => {
  it("keeps its echo, and the commands that have no pipe", async () => {
    const { backUp } = await openContainer(["dash", "bash"]);
    expect(await backUp({ before: String.raw`echo 'a\nb' {c,d} | cat >log` })).toBe("a\nb {c,d}\n");
    expect(await backUp({ before: 'false || echo "${BASH_VERSION-dash}" >log' })).toBe("dash\n");
  });

  it("without bash, runs a pipe, and warns if it has no pipefail", async () => {
    const { backUp, events } = await openContainer(["dash"]);
    const option = await backUp({ before: "(set -o pipefail) && echo known >log || : >log" });
    expect(events).toEqual([]);
    expect(await backUp({ before: "echo rows | cat >log" })).toBe("rows\n");
    const warning = { type: "warning", message: expect.stringContaining("backup-before of pod shop/db-0") };
    expect(events).toMatchObject(option === "" ? [warning] : []);
  });
});
