import { expect, it } from "vitest";
import { stringify } from "yaml";
import { z } from "zod";
import type { Upstreams } from "../../fixtures/upstreams.ts";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";
import { ManifestsClone } from "../manifests-clone.ts";
import { CHART_FOLDER, type FailingApp, PASSWORD, chartFiles, listFailingApps } from "./failing-apps.ts";

const PREFIX = "failing-";
/** The doctor examines the whole castle, which takes processor time from the nodes. */
const PATIENTLY = { ...EVENTUALLY, interval: 8_000 };

const reportShape = z.object({
  diagnoses: z.array(
    z.object({
      disease: z.string(),
      object: z.string(),
      message: z.string(),
      evidence: z.array(z.string()),
      fix: z.string().optional(),
    }),
  ),
});

/** Pushes one broken application for each everyday failure, and expects exactly one finding for each. */
export function testFailures(
  context: () => CastleCommand,
  upstreams: () => Pick<Upstreams, "pushImage">,
): void {
  it("names each failure once, with its cause, its fix and its folder", async () => {
    const castle = context();
    await upstreams().pushImage("registry.example.com/foreign:1.0.0", { architecture: "s390x" });
    const apps = Object.entries(await listFailingApps()).map(([key, app]) => {
      const name = `${PREFIX}${key}`;
      return { ...app, name, folder: `clusters/${castle.name}/apps/${name}` };
    });
    const expected = apps
      .flatMap(({ finding, ...app }) => (finding === undefined ? [] : { ...app, finding }))
      .map(({ name, folder, finding }) => [
        `application ${name}: folder ${folder} in Git`,
        [expect.stringMatching(finding)],
      ]);
    const clone = await ManifestsClone.open(castle);
    const files = apps.map((app) => [`${app.folder}/app.yaml`, renderApp(app.name, app)]);
    await clone.pushFiles({ ...chartFiles, ...Object.fromEntries(files) });
    try {
      await requestFetch(castle);
      await expect.poll(() => readFindings(castle), PATIENTLY).toEqual(Object.fromEntries(expected));
      await expect
        .poll(async () => (await castle.try("doctor")).stdout, PATIENTLY)
        .toMatch(/log: .*open\(\) "\/\*\*\*" failed/);
      expect(castle.outputs.join()).not.toContain(PASSWORD);
    } finally {
      const folders = [CHART_FOLDER, ...apps.map(({ folder }) => folder)];
      await clone.pushFiles(Object.fromEntries(folders.map((folder) => [folder, undefined])));
      await requestFetch(castle);
    }
    await expect.poll(() => readFindings(castle), PATIENTLY).toEqual({});
  });
}

/** Each application has a namespace of its name. */
function renderApp(name: string, { manifests }: FailingApp): string {
  const labels = { "pod-security.kubernetes.io/enforce": "baseline" };
  const documents = manifests.map((one) => {
    if (typeof one === "string") return one;
    return stringify(
      one.kind === "StorageClass" ? one : { ...one, metadata: { ...one.metadata, namespace: name } },
    );
  });
  return [stringify({ apiVersion: "v1", kind: "Namespace", metadata: { name, labels } }), ...documents].join(
    "---\n",
  );
}

async function requestFetch(castle: CastleCommand): Promise<void> {
  const request = `reconcile.fluxcd.io/requestedAt=${new Date().toISOString()}`;
  await castle.kubectl("-n", "flux-system", "annotate", "--overwrite", "gitrepository/castle-apps", request);
}

/** The findings about these applications, by their last line of evidence. */
async function readFindings(castle: CastleCommand): Promise<Readonly<Record<string, readonly string[]>>> {
  const { diagnoses } = reportShape.parse(JSON.parse((await castle.try("doctor", "-o", "json")).stdout));
  const findings: Record<string, string[]> = {};
  for (const { disease, object, message, evidence, fix } of diagnoses) {
    if (object.includes(PREFIX))
      (findings[evidence.at(-1) ?? ""] ??= []).push(`${disease}: ${message} → ${fix}`);
  }
  return findings;
}
