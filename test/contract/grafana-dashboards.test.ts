import { mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { dashboards } from "../../src/manifests/platform/monitoring/dashboards.ts";
import { grafana } from "../../src/manifests/platform/monitoring/grafana.ts";
import { GRAFANA } from "../../src/manifests/platform/monitoring/monitoring.ts";
import { installNpmPackage } from "../fixtures/conda.ts";
import { parseCastle, PROXMOX_SPEC } from "../fixtures/proxmox-spec.ts";
import { ROOT } from "../suite.ts";

const modules = await installNpmPackage("@grafana/schema", GRAFANA);
const [, configMap] = grafana(parseCastle(PROXMOX_SPEC), "grafana");
const documents = Object.values(z.object({ data: z.record(z.string(), z.string()) }).parse(configMap).data);

/** The schema is a set of types. Grafana fills in a panel's missing options, and JSON has an enum's value. */
const TYPES = `
import type { Dashboard, Panel } from "@grafana/schema";
import type { Options as Stat } from "@grafana/schema/dist/esm/raw/composable/stat/panelcfg/x/StatPanelCfg_types.gen";
import type { Options as Lines } from "@grafana/schema/dist/esm/raw/composable/timeseries/panelcfg/x/TimeSeriesPanelCfg_types.gen";
type Json<T> = T extends string ? \`\${T}\` : T extends object ? { [K in keyof T]: Json<T[K]> } : T;
type PanelOf<Type, Options> = Omit<Panel, "type" | "options"> & { type: Type; options: Partial<Options> };
type Checked = Json<Omit<Dashboard, "panels"> & { panels: (PanelOf<"stat", Stat> | PanelOf<"timeseries", Lines>)[] }>;
`;

async function findSchemaErrors(texts: readonly string[]): Promise<string> {
  const cwd = await mkdtemp(join(tmpdir(), "castle-grafana-"));
  onTestFinished(() => rm(cwd, { recursive: true }));
  await symlink(modules, join(cwd, "node_modules"));
  await writeFile(join(cwd, "check.ts"), `${TYPES}export const all: Checked[] = [${texts.join(",")}];`);
  const flags = ["--noEmit", "--strict", "--skipLibCheck", "--module", "preserve"];
  const tsc = join(ROOT, "node_modules/.bin/tsc");
  return (await execa(tsc, [...flags, "check.ts"], { cwd, reject: false, all: true })).all;
}

test("the dashboards match the schema of the pinned Grafana", async () => {
  expect(documents).toHaveLength(dashboards.length);
  expect(await findSchemaErrors(documents)).toBe("");
});

test.each([
  ["absolute", "fixed"],
  ["colorMode", "colourMode"],
  ["value_and_name", "both"],
  ["thresholds", "limits"],
])("the schema rejects a dashboard in which %s is %s", async (right, wrong) => {
  const broken = documents.map((text) => text.replaceAll(`"${right}"`, `"${wrong}"`));
  expect(await findSchemaErrors(broken)).toContain(wrong);
});

const panelShape = z.object({
  title: z.string(),
  options: z.object({ colorMode: z.string().default("value") }),
  fieldConfig: z.object({
    defaults: z.object({
      unit: z.string(),
      thresholds: z
        .object({ steps: z.array(z.object({ value: z.number().nullable(), color: z.string() })) })
        .optional(),
    }),
  }),
});
const panels = documents.flatMap(
  (text) => z.object({ panels: z.array(panelShape) }).parse(JSON.parse(text)).panels,
);

test.each([
  ["Status", 200, "green"],
  ["Status", 0, "red"],
  ["Status", 503, "red"],
  ["Up", 0, "red"],
  ["Up", 1, "green"],
  ["Days until the certificate expires", 3, "red"],
  ["Days until the certificate expires", 89, "green"],
  ["Certificates", 0, "red"],
  ["Alerts", 1, "red"],
  ["Control plane failures tolerated", 0, "orange"],
  ["Requests per second", 100, "none"],
])("%s with the value %d has the color %s", (title, value, color) => {
  const { options, fieldConfig } = panelShape.parse(panels.find((panel) => panel.title === title));
  const step = fieldConfig.defaults.thresholds?.steps.findLast((one) => value >= (one.value ?? -Infinity));
  expect(options.colorMode === "none" ? "none" : step?.color).toBe(color);
});

test("Grafana knows every unit, and shows days as days", async () => {
  // The package's entry point needs a browser.
  const library = join(await installNpmPackage("@grafana/data", "12.4.10"), "@grafana/data");
  vi.stubGlobal("navigator", undefined);
  const { formattedValueToString, getValueFormat, getValueFormatterIndex } = createRequire(import.meta.url)(
    join(library, "dist/cjs/valueFormats/valueFormats.cjs"),
  );
  const units = new Map(panels.map(({ title, fieldConfig }) => [title, fieldConfig.defaults.unit]));
  const unknown = [...units.values()].filter((unit) => !(unit in getValueFormatterIndex()));
  expect(unknown).toEqual([units.get("Days until the certificate expires")]);
  expect(formattedValueToString(getValueFormat(unknown[0])(45))).toBe("45 days");
});
