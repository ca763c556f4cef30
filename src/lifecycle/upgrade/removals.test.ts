import { expect, it } from "vitest";
import { findRemovedArguments } from "./removals.ts";

it("finds flags and feature gates that the next version has removed", () => {
  const args = [
    "--pod-infra-container-image=pause:3.9",
    "--feature-gates=SizeMemoryBackedVolumes=true,Other=true",
  ];
  expect(findRemovedArguments("kubelet", args, 35)).toEqual([
    "--pod-infra-container-image",
    "feature gate SizeMemoryBackedVolumes",
  ]);
  expect(findRemovedArguments("kubelet", args, 36)).toEqual([]);
  expect(findRemovedArguments("kube-scheduler", args, 35)).toEqual(["feature gate SizeMemoryBackedVolumes"]);
});
