import { execa } from "execa";
import pMap from "p-map";
import { describe, expect, it } from "vitest";
import { PROGRAMS } from "../../src/spec/mistakes/flags.ts";
import { listFlags } from "../../src/spec/mistakes/kubernetes-settings.ts";
import { parseVersion } from "../../src/support/version.ts";
import { talosComponents } from "../../src/support/versions.ts";
import { openPartsStore, partOrSkip, partsStore } from "../fixtures/parts.ts";

/** With the older releases that the store has, which the suites for upgrades compile. */
const stores = Object.entries(talosComponents).map(([talos, { kubernetes }]) =>
  openPartsStore({ talos, kubernetes }),
);
const programs = await pMap(
  Object.keys(PROGRAMS),
  async (name) => {
    const others = await Promise.all(stores.map((store) => store.resolve(name).catch(() => undefined)));
    const paths = new Set(
      [await partOrSkip(name, partsStore), ...others].filter((path) => path !== undefined),
    );
    return [...paths].map((path) => ({ name, path }));
  },
  { concurrency: 1 },
);

describe.each(programs.flat())("$name at $path", async ({ name, path }) => {
  const run = async (...args: string[]) => (await execa(path, args, { all: true, reject: false })).all;
  /** The last flag stops the program before it starts anything. */
  const accepts = async (flag: string) =>
    !new RegExp(`(?:unknown flag: --|not defined: -)${flag}\\b`).test(
      await run(`--${flag}=1`, "--no-such-flag"),
    );
  const { minor = 0 } = parseVersion(await run("--version")) ?? {};
  const known = listFlags(name, minor);
  const shown: readonly string[] =
    (await run("--help")).match(/(?<=^ {2,6}(?:-\w, )?--)[a-z][\w.-]*/gm) ?? [];
  const listAccepted = async (flags: readonly string[]) =>
    (await pMap(flags, async (flag) => ((await accepts(flag)) ? [flag] : []), { concurrency: 2 })).flat();

  it("accepts no flag that castle lacks", async () => {
    expect(shown.length).toBeGreaterThan(40);
    const ofOtherVersions = Array.from({ length: 40 }, (_, other) => listFlags(name, other)).flat();
    const candidates = new Set([...shown, ...ofOtherVersions, "no-such-flag"]);
    expect(await listAccepted([...candidates].filter((flag) => !known.includes(flag)))).toEqual([]);
  });

  it("accepts the hidden flags that castle knows", async () => {
    const hidden = known.filter((flag) => !shown.includes(flag));
    expect(await listAccepted(hidden)).toEqual(hidden);
  });
});
