import { rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { talosReleases } from "../../src/parts/releases.ts";
import { kubernetesReleases } from "../../src/support/versions.ts";
import { CastleCommand, statusShape } from "../e2e/castle-command.ts";
import { waitForStatus } from "../e2e/cluster.ts";
import { killAtSteps } from "../fixtures/kill-command.ts";
import { canRunLab } from "../fixtures/parts.ts";

const NAME = "t-crash";
const BEFORE = "configmap/before";
const VOTERS = 3;
const NODES = `nodes: { controlPlanes: { count: ${VOTERS} }, workers: { count: 1 } }\n`;
/** Starts and ends of steps that every verb has at least. */
const MIN_STEP_EVENTS = 10;
/** Without `npm run test:soak`, the first `up` compiles the parts of older releases. */
const SETUP_TIMEOUT_MS = 3_600_000;

interface Command {
  readonly args: readonly string[];
  /** Once it is through. */
  readonly voters: number;
}

const verbs: Readonly<Record<string, readonly Command[]>> = {
  replace: [{ args: ["replace", `${NAME}-cp-2`, "--yes"], voters: VOTERS }],
  scale: [
    { args: ["scale", "--control-planes", "1", "--yes"], voters: 1 },
    { args: ["scale", "--control-planes", "3", "--yes"], voters: VOTERS },
  ],
  shift: [{ args: ["shift", "--to", "192.168.1.221", "--yes"], voters: VOTERS }],
  rebuild: [{ args: ["rebuild", "--yes"], voters: VOTERS }],
  "rebuild with a new identity": [{ args: ["rebuild", "--new-cluster-secrets", "--yes"], voters: VOTERS }],
};

let castle: CastleCommand;

/** Gives the tests of a suite a castle of their own. */
function useCastle(versions = ""): void {
  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(versions + NODES);
    await castle.run("up");
  }, SETUP_TIMEOUT_MS);
  // The census is taken there.
  afterAll(() => castle.remove());
}

const allVote = (voters: number, after: string) =>
  waitForStatus(castle, ({ healthy, etcd }) => healthy && etcd.voters.length === voters, `healthy ${after}`);

describe.skipIf(!canRunLab)("from older releases, a command survives kill -9 at every journal step", () => {
  useCastle(
    `talos: { version: ${talosReleases.at(-2)} }\nkubernetes: { version: ${kubernetesReleases.at(-2)} }\n`,
  );

  it("upgrade", async () => {
    await castle.run("backup", "--to", join(castle.folder, "before"));
    const steps = await killAtSteps(castle, ["upgrade", "--no-verify"], async (description) => {
      // status exits with code 3 while a node restarts.
      const { nodes } = statusShape.parse(JSON.parse((await castle.try("status", "-o", "json")).stdout));
      const away = nodes.filter(({ talos }) => talos !== "running").map(({ name }) => name);
      expect(away.length, `${away.join(", ")} ${description}`).toBeLessThanOrEqual(1);
    });
    expect(steps.length).toBeGreaterThanOrEqual(MIN_STEP_EVENTS);
    await allVote(VOTERS, "after upgrade");
    expect(await castle.try("upgrade", "--dry-run")).toMatchObject({ exitCode: 0 });
    expect(await castle.run("plan")).toContain("matches its configuration");
  }, 7_200_000);

  it("warns in a new checkout that a restore of the earlier backup keeps the upgraded Talos", async () => {
    const checkout = await castle.elsewhere();
    await checkout.spec(NODES);
    checkout.env["XDG_CONFIG_HOME"] = join(castle.folder, "config");
    const from = join(castle.folder, "before");
    const { exitCode, stdout, stderr } = await checkout.try(
      "restore",
      "newest",
      "--from",
      from,
      "--dry-run",
      "-o",
      "json",
    );
    await rm(checkout.folder, { recursive: true });
    expect(exitCode, `${stdout}\n${stderr}`).toBe(0);
    expect(stdout).toContain(`runs Talos ${talosReleases.at(-1)}`);
  });
});

describe.skipIf(!canRunLab)("a command survives kill -9 at every journal step", () => {
  useCastle();

  it.each(Object.entries(verbs))(
    "%s",
    async (verb, commands) => {
      for (const { args, voters } of commands) {
        expect((await killAtSteps(castle, args)).length).toBeGreaterThanOrEqual(MIN_STEP_EVENTS);
        await allVote(voters, `after ${verb}`);
      }
    },
    7_200_000,
  );

  it("reset", async () => {
    expect((await killAtSteps(castle, ["reset", "--yes"])).length).toBeGreaterThanOrEqual(MIN_STEP_EVENTS);
    await castle.run("up");
    await allVote(VOTERS, "after reset and up");
  }, 7_200_000);

  it("restore", async () => {
    const configMaps = () => castle.kubectl("get", "configmaps", "-o", "name");
    await castle.kubectl("create", "configmap", "before", "--from-literal=a=b");
    await castle.run("backup");
    await castle.kubectl("create", "configmap", "after", "--from-literal=a=b");
    const steps = await killAtSteps(castle, ["restore", "newest", "--yes"], async (description) => {
      // Any run of `up` creates the castle with its data or the backup's, or does not create it: never empty.
      const { exitCode } = await castle.try("up", "--timeout", "60");
      expect(exitCode === 0 ? await configMaps() : BEFORE, `up ${description}`).toContain(BEFORE);
    });
    expect(steps.length).toBeGreaterThanOrEqual(MIN_STEP_EVENTS);
    await allVote(VOTERS, "after restore");
    expect(await configMaps()).toContain(BEFORE);
    expect(await configMaps()).not.toContain("configmap/after");
  }, 7_200_000);
});
