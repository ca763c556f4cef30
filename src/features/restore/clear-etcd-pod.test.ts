import { expect, it } from "vitest";
import { addClearPod } from "./clear-etcd-pod.ts";

it("starts the script without white space, for which Talos 1.11 serves invalid YAML to the kubelet", () => {
  const { machine } = JSON.parse(addClearPod("machine: {}", "image", "boot").reveal());
  expect(machine.pods[0].spec.containers[0].command.at(-1)).toMatch(/^\S/);
});
