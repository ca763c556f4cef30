import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { createComputer, createRoot } from "../../../test/fixtures/checkouts.ts";
import { ON_NODE, serveClaims } from "../../../test/fixtures/claims.ts";
import { type Nights, serveNightlyBackups } from "../../../test/fixtures/nightly-bucket.ts";
import { addVolumes } from "./live-claims.ts";

beforeEach(createRoot);

/** Looks up the claims of a deleted namespace, whose only claim is shop/data. */
async function lookUp(count: number, nights: Pick<Nights, "claims" | "wait">) {
  const bucket = await serveNightlyBackups({
    castle: "fort",
    count,
    newest: new Date(),
    origin: () => ({ cluster: "own", hypervisor: "lab:fort" }),
    hasOpaqueTags: true,
    ...nights,
  });
  onTestFinished(bucket.stop);
  const server = await serveClaims([{ claim: "shop/data", volume: ON_NODE }]);
  const computer = await createComputer(
    "one",
    'backup: { to: "s3://backups", volumes: { include: ["*/*"] } }',
  );
  await computer.put({ kubeconfig: server.kubeconfig.reveal() });
  await writeFile(join(computer.cwd, "base-kubeconfig"), server.kubeconfig.reveal());
  const loaded = await computer.load();
  const warnings: string[] = [];
  const context: typeof loaded = {
    ...loaded,
    env: { ...loaded.env, ...bucket.env },
    now: () => new Date(),
    report: (event) => void (event.type === "warning" && warnings.push(event.message)),
  };
  const access = { file: "castle.yaml", kubeconfig: "kubeconfig", offline: false, rehearse: false };
  const entry = {
    object: "a",
    fate: "deleted",
    reason: "",
    steps: [],
    claims: [{ namespace: "shop" }],
  } as const;
  const find = async () =>
    (
      await addVolumes(
        context,
        { findTrusted: (path) => path.replace(/kubeconfig$/, "base-kubeconfig") },
        access,
        [entry],
      )
    )[0]?.volumes;
  return { ...bucket, find, warnings };
}

it("stops at the newest backup that has the claim", async () => {
  const { find, names, seen } = await lookUp(365, { claims: (age) => (age < 10 ? [] : ["shop/data"]) });
  expect(await find()).toMatchObject([{ protection: "backed-up", backup: { name: names[10] } }]);
  expect(seen.reads.filter((key) => key.endsWith(".volumes.json"))).toHaveLength(12);
});

it("says that no backup has a claim only after it has read them all", async () => {
  const { find, seen } = await lookUp(60, { claims: () => [] });
  expect(await find()).toMatchObject([{ protection: "selected" }]);
  expect(seen.reads.filter((key) => key.endsWith(".volumes.json"))).toHaveLength(60);
});

it("calls a claim's backup unknown if the older backups cannot be read", async () => {
  const { find, seen, stop, warnings } = await lookUp(60, {
    claims: () => [],
    wait: (): unknown => seen.reads.length > 20 && stop(),
  });
  expect(await find()).toMatchObject([{ protection: "unknown" }]);
  expect(warnings).toEqual([expect.stringContaining("Cannot read the older backups")]);
});
