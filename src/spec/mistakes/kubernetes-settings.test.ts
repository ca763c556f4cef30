import { expect, it } from "vitest";
import { kubernetesOfTalos } from "../versions.ts";
import { listGates, listKubeletFields, findSourceRelease } from "./kubernetes-settings.ts";

it.each([...kubernetesOfTalos])("has the settings of every Kubernetes that Talos 1.%i runs", (_, span) => {
  for (let minor = span.oldest; minor <= span.newest; minor++) {
    expect(findSourceRelease(minor), "run scripts/kubernetes-settings.ts").toMatch(`v1.${minor}.`);
    expect(listKubeletFields(minor).get("maxPods")).toBe("integer");
    const gates = listGates(minor);
    expect(gates.get("RotateKubeletServerCertificate")?.on).toBe(true);
    expect([...gates.values()].flatMap(({ needs = [] }) => needs).filter((name) => !gates.has(name))).toEqual(
      [],
    );
  }
});
