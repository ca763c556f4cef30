import { expect, it } from "vitest";
import { parseVersion } from "../../support/version.ts";
import { talosComponents } from "../../support/versions.ts";
import { kubernetesOfTalos } from "../versions.ts";
import { listFlags, listGates, listKubeletFields, findSourceRelease } from "./kubernetes-settings.ts";

it.each([...kubernetesOfTalos])("has the settings of every Kubernetes that Talos 1.%i runs", (_, span) => {
  for (let minor = span.oldest; minor <= span.newest; minor++) {
    expect(findSourceRelease(minor), "run scripts/kubernetes-settings.ts").toMatch(`v1.${minor}.`);
    expect(listKubeletFields(minor).get("maxPods")).toBe("integer");
    expect(listFlags("kubelet", minor)).toContain("max-pods");
    const gates = listGates(minor);
    expect(gates.get("RotateKubeletServerCertificate")?.on).toBe(true);
    expect([...gates.values()].flatMap(({ needs = [] }) => needs).filter((name) => !gates.has(name))).toEqual(
      [],
    );
  }
});

it.each(Object.entries(talosComponents))("has the flags of the etcd in Talos %s", (_, { etcd }) => {
  const { minor = 0, patch = 0 } = parseVersion(etcd.version) ?? {};
  expect(parseVersion(findSourceRelease(minor, "etcd") ?? "")?.patch).toBeGreaterThanOrEqual(patch);
  expect(listFlags("etcd", minor)).toContain("election-timeout");
});
