import { expect, it } from "vitest";
import { explainRejection, parseRejections } from "./rejections.ts";

it("omits the usage that talosctl prints after some errors", () => {
  const stderr = `unable to remove nonexistent key: command

Usage:
  talosctl machineconfig patch <machineconfig-file> [flags]

Flags:
  -h, --help   help for patch`;
  expect(parseRejections(stderr)).toEqual(["unable to remove nonexistent key: command"]);
});

it("replaces a panic with its likely cause", () => {
  const stderr = `panic: runtime error: invalid memory address or nil pointer dereference [recovered]
	panic: runtime error: invalid memory address or nil pointer dereference
[signal SIGSEGV: segmentation violation code=0x1 addr=0x8 pc=0x1]

goroutine 1 [running]:
main.main()`;
  expect(parseRejections(stderr).map((reason) => explainRejection(reason, [{ name: "this" }]))).toEqual([
    {
      by: "Talos",
      reason: "talosctl crashes when it reads this",
      hint: expect.stringContaining("empty list item"),
    },
  ]);
});
