import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { REFERENCE_PAGE, renderReferencePage } from "../../scripts/generate/reference-page.ts";

test("the reference of castle.yaml is current; `npm run schemas` renews it", () => {
  expect(readFileSync(new URL(`../../${REFERENCE_PAGE}`, import.meta.url), "utf8")).toBe(
    renderReferencePage(),
  );
});

test.each([
  "| `hypervisor.proxmox.endpoint` | string, *required* |",
  "| `sites[].skipSubmodules` | list of strings |",
  "| `ingress.tls.issuers.NAME.dns.zones` |",
  "| `upgrade.checks[].url` | string |",
])("the reference lists the keys of unions, lists and mappings: %s", (row) => {
  expect(renderReferencePage()).toContain(row);
});
