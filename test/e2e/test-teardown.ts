import { readFile, readdir } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { beforeAll, expect, it } from "vitest";
import type { CastleCommand } from "./castle-command.ts";
import { containsSecret, findExposedFiles, secretsOf } from "./secrets.ts";
import { HostMonitor } from "./witness.ts";

/** The last tests of a file. It watches the host during all its tests. */
export function testNoLeaks(getCastle: () => CastleCommand): void {
  let monitor: HostMonitor;
  const own = new Set(Object.values(networkInterfaces()).flatMap((cards) => cards?.map((c) => c.address)));

  beforeAll(() => {
    monitor = new HostMonitor();
    return () => monitor.stop();
  });

  it("leaks no secret into journals, output, command lines, logs or readable files", async () => {
    const castle = getCastle();
    const secrets = await secretsOf(castle);
    // The nodes' configurations, two credentials, a token, an identity: fewer means that this test looks at nothing.
    expect(secrets.length).toBeGreaterThan(12);
    const journals = join(castle.home, "journal");
    const texts = await Promise.all(
      (await readdir(journals)).map(async (name) => readFile(join(journals, name), "utf8")),
    );
    expect(texts.filter((text) => containsSecret(text, secrets))).toEqual([]);
    expect(castle.outputs.filter((output) => containsSecret(output, secrets))).toEqual([]);
    expect([...monitor.commandLines].filter((line) => containsSecret(line, secrets))).toEqual([]);
    expect(containsSecret(await readFile(castle.labs.log, "utf8"), secrets)).toBe(false);
    expect(await findExposedFiles(castle.folder, secrets)).toEqual([]);
  });

  it("never adds a lab's address to the host's root network namespace", () => {
    expect([...monitor.addresses].filter((address) => !own.has(address))).toEqual([]);
  });
}

/** The same, and then deletes the castle. */
export function testTeardown(getCastle: () => CastleCommand, { hasVolumes = true } = {}): void {
  testNoLeaks(getCastle);

  it("is deleted without leftovers", async () => {
    await getCastle().run("down", "--yes");
    expect((await getCastle().findLeftovers()).filter(({ kind }) => kind !== "state")).toEqual([]);
    if (hasVolumes) await getCastle().run("down", "--yes", "--delete-volumes");
    await getCastle().run("lab", "down", "--yes");
    expect(await getCastle().findLeftovers()).toEqual([]);
  });
}
