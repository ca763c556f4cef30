import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { LIST_NESTED, PRELUDE } from "./volume-content.ts";

function createVolume(setup: string) {
  const VOLUME = mkdtempSync(join(tmpdir(), "castle-volume-"));
  onTestFinished(() => rmSync(VOLUME, { recursive: true }));
  const run = (script: string) =>
    spawnSync("sh", ["-euc", `sync() { :; }\n${PRELUDE}${script}`], {
      env: { ...process.env, VOLUME },
      encoding: "utf8",
    });
  expect(run(setup).status).toBe(0);
  return run;
}

const LIST = "grep -r . . | LC_ALL=C sort";

it.each([1, 2, 3, 4])("completes a swap that was killed at its flush number %i", (flush) => {
  const run = createVolume(`mkdir -p lost+found folder .castle-complete/folder; chmod 750 .castle-complete
    echo old | tee both .old folder/old lost+found/kept
    cd .castle-complete; echo new | tee both ".a b" ./-f folder/new`);
  expect(run(`n=0; sync() { [ $((n += 1)) != ${flush} ] || kill -9 $$; }; settle`).signal).toBe("SIGKILL");
  expect(run(`settle; stat -c %a .; ${LIST}`).stdout.trim().split("\n")).toEqual([
    "750",
    "./-f:new",
    "./.a b:new",
    "./both:new",
    "./folder/new:new",
    "./lost+found/kept:old",
  ]);
});

it("keeps the old data after an incomplete transfer", () => {
  const run = createVolume(
    "echo old >file; mkdir -p .castle-incoming/data; echo new >.castle-incoming/data/file",
  );
  expect(run(`settle; ${LIST}`).stdout).toBe("./file:old\n");
});

it.each([
  ["mkdir lost+found .castle-incoming .zfs", ".", "empty\n"],
  ["touch .hidden", ".", "data\n"],
  ["true", "unreadable", ""],
])("after %s, reports %s as %j", (setup, folder, state) => {
  expect(createVolume(setup)(`if has_entries ${folder}; then echo data; else echo empty; fi`).stdout).toBe(
    state,
  );
});

it.each([
  ["mkdir -p lost+found a/b; touch lost+found/1", "empty"],
  ["mkdir -p 'in [1]/b'; touch 'in [1]/b/file'", "empty"],
  ["mkdir -p 'in 1'; touch 'in 1/file'", "data"],
  ["mkdir a; ln -s missing a/link", "data"],
])("after %s, finds that the files outside a nested claim are %s", (setup, state) => {
  expect(
    createVolume(setup)("if has_files . other 'in [1]'; then echo data; else echo empty; fi").stdout,
  ).toBe(`${state}\n`);
});

it.each([1, 2, 3, 4, 5, 6])(
  "leaves the folders of nested claims in place through a kill at flush number %i",
  (flush) => {
    const run = createVolume(`mkdir -p 'deep/[newer]/more' empty .castle-incoming/data
    echo old | tee file deep/file 'deep/[newer]/file' 'deep/[newer]/more/file'; stat -c %i 'deep/[newer]' >inode
    (cd .castle-incoming/data; mkdir -m 750 deep empty own; echo new | tee file deep/other empty/file own/file; cp ../../inode .)
    set -- empty false own true 'deep/[newer]' false 'deep/[newer]/more' false\n${LIST_NESTED}
    mv .castle-incoming/data .castle-complete`);
    expect(run(`n=0; sync() { [ $((n += 1)) != ${flush} ] || kill -9 $$; }; settle`).signal).toBe("SIGKILL");
    const check = `[ $(stat -c %i 'deep/[newer]') = $(cat inode) ]; rm inode; stat -c %a deep; ls -A own`;
    expect(run(`settle; ${check}; ${LIST}`).stdout.trim().split("\n")).toEqual([
      "750",
      "./deep/[newer]/file:old",
      "./deep/[newer]/more/file:old",
      "./deep/other:new",
      "./empty/file:new",
      "./file:new",
    ]);
  },
);
