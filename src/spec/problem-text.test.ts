import { expect, test } from "vitest";
import { formatProblems } from "./problem-text.ts";
import { parseSpec } from "./parse.ts";

function formatted(text: string): string {
  const parsed = parseSpec(text, "castle.yaml");
  return "problems" in parsed ? formatProblems(parsed.problems, text) : "";
}

test("an error shows its line, a caret at its column, and a hint", () => {
  expect(formatted("castle: fortress\nhypervisor: lab\nnetwork: { vip: 192.168.1.212 }\n")).toBe(
    `castle.yaml:3:17: network.vip is 192.168.1.212, the address of control plane 2
  3 | network: { vip: 192.168.1.212 }
    |                 ^
  this cluster uses no addresses from 192.168.1.216 onward

1 error`,
  );
});

test("the error for an empty file shows no source line", () => {
  expect(formatted("")).toBe("castle.yaml:1:1: the file is empty\n  castle init writes one\n\n1 error");
});

test("a password in an address is never printed", () => {
  const text =
    "castle: fortress\nhypervisor: { proxmox: { endpoint: 'https://root:hunter2@pve.lan', node: pve } }\n";
  expect(formatted(text)).toContain("https://***@pve.lan");
  expect(formatted(text)).not.toContain("hunter2");
});
