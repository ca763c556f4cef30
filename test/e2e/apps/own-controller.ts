import { expect, it } from "vitest";
import { parse, parseAllDocuments, stringify } from "yaml";
import { z } from "zod";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";
import { ManifestsClone } from "../manifests-clone.ts";

const OBJECTS = ["deployment/helm-controller", "crd/helmreleases.helm.toolkit.fluxcd.io"];
const OWNERS = String.raw`jsonpath={.items[*].metadata.labels.kustomize\.toolkit\.fluxcd\.io/name}`;

export function testOwnController(context: () => CastleCommand): void {
  it("keeps a helm-controller in the overrides, and replaces it when it is removed", async () => {
    const castle = context();
    const get = (...args: string[]) =>
      castle.kubectl("-n", "flux-system", "get", "--ignore-not-found", ...args);
    const readOwners = () => get(...OBJECTS, "-o", OWNERS);
    const readRelease = () => get("helmrelease/castle-apps", "-o", "jsonpath={.metadata.uid}");
    const release = await readRelease();
    expect(release).not.toBe("");
    const manifests = await ManifestsClone.open(castle);
    const overrides = `clusters/${castle.name}/overrides/flux-system`;
    const scaffold = await manifests.read(`${overrides}/kustomization.yaml`);
    const component = z.looseObject({ resources: z.array(z.string()).optional() }).parse(parse(scaffold));
    const generated = await manifests.read(`clusters/${castle.name}/castle/castle-helm/helm-controller.yaml`);
    const own = parseAllDocuments(generated).filter((one) =>
      /^(?:Custom|Deployment)/.test(String(one.get("kind"))),
    );
    for (const object of own) object.deleteIn(["metadata", "labels"]);
    await manifests.pushFiles({
      [`${overrides}/helm.yaml`]: own.map((object) => object.toString({ directives: true })).join(""),
      [`${overrides}/kustomization.yaml`]: stringify({
        ...component,
        resources: [...(component.resources ?? []), "helm.yaml"],
      }),
    });

    await castle.run("up");
    expect(castle.outputs.slice(-2).join("\n")).toContain("Your own helm-controller is kept");
    await castle.run("reconcile");
    await expect.poll(readOwners, EVENTUALLY).toBe("flux-system flux-system");
    const readVersions = () => get(...OBJECTS, "-o", "jsonpath={.items[*].metadata.resourceVersion}");
    const versions = await readVersions();
    await castle.run("reconcile");
    expect(await readVersions()).toBe(versions);

    await manifests.pushFiles({
      [`${overrides}/helm.yaml`]: undefined,
      [`${overrides}/kustomization.yaml`]: scaffold,
    });
    await castle.run("reconcile");
    await castle.run("up");
    expect(await readOwners()).toBe("castle-helm castle-helm");
    expect(await readRelease()).toBe(release);
  });
}
