import { expect, test } from "vitest";
import { Secret } from "../../support/secret.ts";
import {
  keepComponentVersions,
  readComponentImages,
  versionOfImage,
  withComponentImages,
} from "./component-images.ts";

const config = (version: string, registry = "registry.k8s.io") => `version: v1alpha1
machine: { kubelet: { image: "ghcr.io/siderolabs/kubelet:${version}" } }
cluster: { apiServer: { image: "${registry}/kube-apiserver:${version}" } }
---
apiVersion: v1alpha1
kind: VolumeConfig
name: EPHEMERAL
`;

test("changing a component's image leaves the rest of the configuration unchanged", () => {
  const image = "registry.k8s.io/kube-apiserver:v1.35.12";
  const changed = withComponentImages(config("v1.34.4"), { "kube-apiserver": image }).reveal();
  expect(readComponentImages(changed)).toEqual({
    "kube-apiserver": image,
    kubelet: "ghcr.io/siderolabs/kubelet:v1.34.4",
  });
  expect(changed).toContain('"kind":"VolumeConfig"');
});

test("castle up keeps the running versions, and changes the registry where the version is the same", () => {
  const kept = keepComponentVersions(new Secret(config("v1.35.12")), config("v1.34.4")).reveal();
  expect(readComponentImages(kept)).toEqual(readComponentImages(config("v1.34.4")));
  const mirrored = new Secret(config("v1.34.4", "registry.lan"));
  expect(keepComponentVersions(mirrored, config("v1.34.4"))).toBe(mirrored);
});

test("the version of an image is read from its tag, with or without a digest", () => {
  expect(versionOfImage("registry.lan:5000/kube-apiserver:v1.34.4@sha256:abc")).toBe("v1.34.4");
  expect(versionOfImage("ghcr.io/siderolabs/kubelet:v1.34.4-slim")).toBe("v1.34.4");
  expect(versionOfImage("registry.k8s.io/kube-apiserver@sha256:abc")).toBeUndefined();
});
