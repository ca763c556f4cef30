import { describe, expect, it } from "vitest";
import { Secret } from "../../../support/secret.ts";
import { translateTerraformError, needsInit } from "./terraform-errors.ts";

const context = {
  endpoint: "https://pve.lan:8006",
  directory: "/state/terraform",
  access: { token: new Secret("castle@pve!castle=hidden") },
};

function error(summary: string, detail = "") {
  return { diagnostics: [{ severity: "error" as const, summary, detail }], text: "" };
}

describe("translateTerraformError", () => {
  it.each([
    ["received an HTTP 401 response - Reason: authentication failure", "infra/token-rejected"],
    [
      "received an HTTP 403 response - Reason: Permission check failed (/vms, VM.Allocate)",
      "infra/permission-denied",
    ],
    ["dial tcp 10.0.0.1:8006: connect: connection refused", "infra/endpoint-unreachable"],
    ["dial tcp: lookup pve.lan: no such host", "infra/endpoint-unreachable"],
    [
      "tls: failed to verify certificate: x509: certificate signed by unknown authority",
      "infra/certificate-untrusted",
    ],
    [
      "received an HTTP 500 response - Reason: unable to create VM 100: config file already exists",
      "infra/vm-id-taken",
    ],
    ["storage 'local' does not support content type 'import'", "infra/image-rejected"],
    ["Error acquiring the state lock", "infra/state-locked"],
    ["Failed to query available provider packages", "infra/provider-unavailable"],
    ["the moon is in the wrong house", "infra/terraform-failed"],
  ])("translates %j", (text, code) => {
    const translated = translateTerraformError(error("Something failed", text), context);
    expect(translated.code).toBe(code);
    expect(translated.hint).toBeTruthy();
    expect(translated.details["diagnostics"]).toEqual([`Something failed: ${text}`]);
  });

  it.each([
    [undefined, "/mapping/cpu/rack", "Mapping.Use"],
    ["castle", "/sdn/zones/localnetwork/vmbr1", "SDN.Use"],
  ])("grants what a 403 names, with the pool %s", (pool, path, privilege) => {
    const outcome = error(
      `received an HTTP 403 response - Reason: Permission check failed (${path}, ${privilege})`,
    );
    const { hint } = translateTerraformError(outcome, { ...context, access: { ...context.access, pool } });
    expect(hint).toContain(`--privs ${privilege}`);
    expect(hint).toContain(`pveum acl modify ${path} --users castle@pve`);
    expect(hint).not.toContain("hidden");
  });

  it("reads plain text where a command has no machine-readable form", () => {
    const text = "╷\n│ Error: Failed to install provider\n│\n│ no luck\n╵";
    expect(translateTerraformError({ diagnostics: [], text }, context).code).toBe(
      "infra/provider-unavailable",
    );
  });

  it("names the affected machine", () => {
    const address = "proxmox_virtual_environment_vm.fortress-cp-1";
    const diagnostics = [{ severity: "error" as const, summary: "oops", detail: "", address }];
    expect(translateTerraformError({ diagnostics, text: "" }, context).message).toContain(
      "machine fortress-cp-1: oops",
    );
  });

  it("ignores warnings", () => {
    const diagnostics = [{ severity: "warning" as const, summary: "HTTP 401 once", detail: "" }];
    expect(translateTerraformError({ diagnostics, text: "" }, context).code).toBe("infra/terraform-failed");
  });
});

describe("needsInit", () => {
  it("recognizes the errors that a missing provider causes", () => {
    expect(needsInit(error("Required plugins are not installed"))).toBe(true);
    expect(needsInit(error("Inconsistent dependency lock file"))).toBe(true);
    expect(needsInit(error("received an HTTP 401 response"))).toBe(false);
  });
});
