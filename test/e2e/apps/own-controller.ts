import { expect, it } from "vitest";
import { parse, parseAllDocuments, stringify } from "yaml";
import { z } from "zod";
import type { CastleCommand } from "../castle-command.ts";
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
    // Whichever Kustomization applies last, the objects stay the user's.
    for (const name of ["flux-system", "castle-helm"]) {
      const target = ["-n", "flux-system", `kustomization/${name}`];
      const now = new Date().toISOString();
      const request = `reconcile.fluxcd.io/requestedAt=${now}`;
      await castle.kubectl("annotate", "--overwrite", "--field-manager=flux", ...target, request);
      await castle.kubectl(
        "wait",
        "--timeout=4m",
        `--for=jsonpath={.status.lastHandledReconcileAt}=${now}`,
        ...target,
      );
      expect(await readOwners()).toBe("flux-system flux-system");
    }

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
