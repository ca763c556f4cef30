import { expect, it } from "vitest";
import { parseCastle, PROXMOX_SPEC } from "../../test/fixtures/proxmox-spec.ts";
import { warnings } from "./warnings.ts";

const LAB = "castle: home\nhypervisor: lab\n";
const find = (id: string, spec: string) => warnings(parseCastle(spec)).find((one) => one.id === id)?.message;

it.each([
  ["letsencrypt", "blog.lan", true],
  ["letsencrypt-staging", "blog.home.arpa", true],
  ["letsencrypt", "blog.example.org", true],
  ["https://acme-v02.api.letsencrypt.org/directory", "blog.internal", true],
  ["letsencrypt", "lan.my-home.net", false],
  ["https://ca.lan:9000/dir", "blog.lan", false],
  ["https://192.168.1.2/dir", "blog.lan", false],
])("%s cannot certify %s: %s", (acme, host, warns) => {
  const tls = `${PROXMOX_SPEC}ingress:\n  tls: { acme: "${acme}" }\n`;
  for (const use of [
    `  hosts: [${host}]`,
    `sites: [{ name: a, host: ${host}, source: a, image: registry.lan/a }]`,
  ]) {
    expect(find("name-not-public", tls + use)?.includes(host) ?? false).toBe(warns);
  }
});

it("a lab's own authority certifies private names", () => {
  expect(find("name-not-public", `${LAB}gitops: {}`)).toBeUndefined();
});

it("kernel arguments in any patch get a warning", () => {
  const patches = "[{ machine: { install: { extraKernelArgs: [quiet] } } }]";
  expect(find("kernel-args-ignored", `${PROXMOX_SPEC}talos: { patches: ${patches} }`)).toContain(
    "imported image",
  );
  expect(find("kernel-args-ignored", `${LAB}nodes: { patches: { home-cp-1: ${patches} } }`)).toContain(
    "in a lab",
  );
});
