import { expect, it, vi } from "vitest";
import { parse } from "yaml";
import { parseChartReference } from "./chart-reference.ts";
import { planFiles } from "./folder.ts";
import { type Files, NAMESPACE_FILE, type PodSecurityLevel, renderChartApp } from "./manifests.ts";
import { selectPodSecurity } from "./pod-security.ts";

function plan(existing: Files, podSecurity?: PodSecurityLevel) {
  const report = vi.fn<(event: unknown) => void>();
  const chart = parseChartReference("oci://example.org/charts/csi-driver-smb:1.0.0");
  const settings = { chart, values: undefined, insecure: false, podSecurity };
  const level = selectPodSecurity({ name: "smb", report }, settings, existing);
  const files = planFiles("apps/smb", existing, renderChartApp("smb", { ...settings, podSecurity: level }));
  return { files, warnings: report.mock.calls.flat() };
}

it("keeps baseline for a chart that needs more, and names the flag", () => {
  const { files, warnings } = plan({});
  expect(files[NAMESPACE_FILE]).toContain("enforce: baseline");
  expect(warnings).toMatchObject([{ hint: expect.stringContaining("--pod-security privileged") }]);
});

it("changes only the namespace to raise the level", () => {
  const { files, warnings } = plan(plan({}).files, "privileged");
  expect(Object.keys(files)).toEqual([NAMESPACE_FILE]);
  expect(Object.values(parse(files[NAMESPACE_FILE] ?? "").metadata.labels)).toEqual([
    "privileged",
    "privileged",
  ]);
  expect(warnings).toEqual([]);
});

it("keeps the level when the flag is omitted later, also if it was raised by hand", () => {
  const { files } = plan({});
  const edited = {
    ...files,
    [NAMESPACE_FILE]: files[NAMESPACE_FILE]?.replaceAll(": baseline", ": privileged") ?? "",
  };
  for (const existing of [plan({}, "privileged").files, edited])
    expect(plan(existing)).toEqual({ files: {}, warnings: [] });
});
