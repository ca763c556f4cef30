import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { CHART, claim, compareEdit, kustomization, object, sync } from "../fixtures/diff-manifests.ts";
import { writeFolder } from "../fixtures/doctor-files.ts";

const APP = "home/app.yaml";
const unsynced = { [APP]: kustomization("app", "./apps/app"), "apps/app/claim.yaml": claim("photos") };
const flux = { "home/sync.yaml": sync("./home"), ...unsynced };
const renamed = { [APP]: kustomization("gallery", "./apps/app") };
const namespace = object("v1", "Namespace", "media");
const release = (spec: object = {}, chart = "./charts/app") =>
  object("helm.toolkit.fluxcd.io/v2", "HelmRelease", "media/app", {
    spec: {
      interval: "1m",
      chart: {
        spec: {
          chart,
          sourceRef: {
            kind: chart.startsWith(".") ? "GitRepository" : "HelmRepository",
            name: "flux-system",
            namespace: "flux-system",
          },
        },
      },
      ...spec,
    },
  });
const helm = { ...flux, ...CHART, "apps/app/claim.yaml": release() };
const settings = (data: object, kind = "ConfigMap") =>
  object("v1", kind, "flux-system/settings", { [kind === "Secret" ? "stringData" : "data"]: data });
const substituting = (kind = "ConfigMap") =>
  kustomization("app", "./apps/app", { postBuild: { substituteFrom: [{ kind, name: "settings" }] } });
const variables = {
  ...flux,
  [APP]: substituting(),
  "home/settings.yaml": settings({ NAME: "photos", OTHER: "x" }),
  "apps/app/claim.yaml": claim("${NAME:=data}"),
};
const generate = (name: string) =>
  `resources: [sync.yaml, app.yaml]\nconfigMapGenerator: [{name: settings, namespace: flux-system, literals: [NAME=${name}], options: {disableNameSuffixHash: true}}]`;
const remote = (version: string, files = "claim.yaml") => ({
  "apps/app/kustomization.yaml": `resources: [https://git.example.org/base?ref=${version}, ${files}]`,
});
const secret = (claimName: string) =>
  object("v1", "Secret", "media/values", {
    stringData: { "values.yaml": claimName },
    ...(claimName.startsWith("ENC") && { sops: { version: "3" } }),
  });
const fromSecret = {
  ...helm,
  "apps/app/claim.yaml": release({ valuesFrom: [{ kind: "Secret", name: "values" }] }),
};

const using = (value: string) => object("v1", "ConfigMap", "media/app", { data: { value } });
const defaulted = { ...variables, "apps/app/claim.yaml": using("${NAME:=data}") };

describe("a Flux repository", () => {
  it.each([
    ["has no Kustomization for its first folder", unsynced, renamed, ["recreated photos"]],
    ["loses its only Kustomization", unsynced, { [APP]: null }, ["deleted photos"]],
    ["gains the Kustomization for its first folder", unsynced, flux, []],
    [
      "moves its first folder",
      flux,
      { "home/sync.yaml": null, [APP]: null, "main/sync.yaml": sync("./main"), "main/app.yaml": flux[APP] },
      [],
    ],
    ["archives an app", flux, { [APP]: null, "archive/app.yaml": flux[APP] }, ["deleted photos"]],
    [
      "deletes an archived app",
      { ...flux, "archive/old.yaml": kustomization("old", "./old"), "old/claim.yaml": claim("old") },
      { "archive/old.yaml": null, "old/claim.yaml": null },
      [],
    ],
    [
      "stops listing an app",
      flux,
      { "home/kustomization.yaml": "resources: [sync.yaml]" },
      ["deleted photos"],
    ],
    [
      "ignores a file",
      { ...flux, "apps/app/more.yaml": claim("more") },
      { ".sourceignore": "more.yaml" },
      ["deleted more"],
    ],
    [
      "starts from a FluxInstance",
      {
        ...unsynced,
        "setup/flux.yaml": object("fluxcd.controlplane.io/v1", "FluxInstance", "flux-system/flux", {
          spec: { sync: { url: "https://git.example.org/home.git", path: "home" } },
        }),
      },
      renamed,
      ["recreated photos"],
    ],
    ["has a wrong path", flux, { [APP]: kustomization("app", "./apps/typo") }, ["build-fails", "unrendered"]],
    ["breaks the file of a Kustomization", flux, { [APP]: "kind: [" }, ["build-fails", "unrendered"]],
    ["breaks the file of its root", flux, { "home/sync.yaml": "kind: [" }, ["unrendered"]],
    ["switches to another branch", flux, { "home/sync.yaml": sync("./home", "next") }, ["unrendered"]],
    ["adds an invalid object", flux, { "apps/app/more.yaml": claim("Not_Valid") }, ["refused"]],
    ["updates a remote base", { ...flux, ...remote("v1") }, remote("v2"), ["unrendered"]],
    [
      "removes a claim beside a remote base",
      { ...flux, ...remote("v1") },
      remote("v1", ""),
      ["deleted photos"],
    ],
    [
      "removes the entry of a missing file, and no commit builds",
      { ...flux, ...remote("v1", "claim.yaml, missing.yaml") },
      remote("v1"),
      ["unrendered"],
    ],
    [
      "fixes a broken build, and removes its remote base",
      { ...flux, ...remote("v1", "claim.yaml, missing.yaml") },
      { "apps/app/kustomization.yaml": "resources: [claim.yaml]" },
      ["unrendered"],
    ],
    ["renames the parent of an unchanged release", helm, renamed, ["recreated photos"]],
    [
      "removes the namespace of an unchanged release",
      { ...helm, "home/namespace.yaml": namespace },
      { "home/namespace.yaml": null },
      ["deleted Namespace media", "deleted photos"],
    ],
    [
      "switches to a chart that is not available",
      helm,
      { "apps/app/claim.yaml": release({}, "app") },
      ["unrendered"],
    ],
    [
      "changes encrypted values",
      { ...fromSecret, "home/values.yaml": secret("ENC[AES256_GCM,data:a]") },
      { "home/values.yaml": secret("ENC[AES256_GCM,data:b]") },
      ["unrendered"],
    ],
    [
      "changes a chart with encrypted values",
      { ...fromSecret, "home/values.yaml": secret("ENC[AES256_GCM,data:a]") },
      { "charts/app/README.md": "text" },
      [],
    ],
    [
      "changes a variable",
      variables,
      { "home/settings.yaml": settings({ NAME: "pictures" }) },
      ["deleted photos"],
    ],
    ["removes an unused variable", variables, { "home/settings.yaml": settings({ NAME: "photos" }) }, []],
    [
      "replaces a variable by an equal default",
      variables,
      { "home/settings.yaml": settings({ OTHER: "x" }), "apps/app/claim.yaml": claim("${NAME:=photos}") },
      [],
    ],
    [
      "derives the same name from a variable",
      variables,
      { "home/settings.yaml": settings({ NAME: "PHOTOS" }), "apps/app/claim.yaml": claim("${NAME,,}") },
      [],
    ],
    [
      "stops applying its variables",
      variables,
      { "home/kustomization.yaml": "resources: [sync.yaml, app.yaml]" },
      ["deleted photos", "lost-variable"],
    ],
    [
      "generates its variables",
      { ...variables, "home/kustomization.yaml": generate("films") },
      { "home/kustomization.yaml": generate("movies") },
      ["deleted films"],
    ],
    [
      "moves a claim's name into a Secret",
      variables,
      { [APP]: substituting("Secret"), "home/settings.yaml": settings({ NAME: "photos" }, "Secret") },
      ["unrendered"],
    ],
    ["empties a variable", defaulted, { "home/settings.yaml": settings({ NAME: "" }) }, ["lost-variable"]],
    [
      "renames only the use of a variable",
      defaulted,
      { "apps/app/claim.yaml": using("${TITLE:=data}") },
      ["lost-variable"],
    ],
    ["moves an object away from its variables", defaulted, renamed, ["lost-variable"]],
    ["renames the owner of a remote base", { ...flux, ...remote("v1", "") }, renamed, ["unrendered"]],
    ["adds a release with values from the cluster", { ...helm, "apps/app/claim.yaml": "" }, fromSecret, []],
    [
      "uses an alias inside its anchor",
      flux,
      { "apps/app/claim.yaml": `${claim("photos")}status: &a {p: *a}` },
      ["unrendered"],
    ],
    ["has no Flux objects", { "claim.yaml": claim("photos") }, { "claim.yaml": null }, ["unrendered"]],
  ])("%s", async (_, base, edits, alarms) => {
    expect((await compareEdit(base, edits)).alarms).toEqual(alarms);
  });

  it("names the one of two clusters that loses a claim", async () => {
    const { data } = await compareEdit(
      { ...flux, "test/sync.yaml": sync("./test"), "test/app.yaml": flux[APP] },
      { "test/app.yaml": null },
    );
    expect(data).toMatchObject([{ cluster: "test", fate: "deleted" }]);
  });

  it("lists a changed hook, and does not take its removal for pruning", async () => {
    const hook = claim("scratch").replace(
      "metadata:",
      "metadata:\n  annotations: {helm.sh/hook: pre-upgrade}",
    );
    const file = "charts/app/templates/hook.yaml";
    expect(await compareEdit({ ...helm, [file]: hook }, { [file]: null })).toMatchObject({
      alarms: [],
      objects: [{ object: "PersistentVolumeClaim media/scratch" }],
    });
  });

  it("hides a value that a chart takes from a Secret", async () => {
    const report = await compareEdit(
      { ...fromSecret, "home/values.yaml": secret("claim: hunter2") },
      { "home/values.yaml": secret("claim: hunter3") },
    );
    expect(report.alarms).toEqual(["deleted ***"]);
    expect(JSON.stringify(report)).not.toContain("hunter");
  });

  it("reads no file outside of the repository", async () => {
    const outside = join(writeFolder({ "claim.yaml": claim("private") }), "claim.yaml");
    const report = await compareEdit(flux, {
      "apps/app/kustomization.yaml": `resources: [claim.yaml, "${outside}"]`,
    });
    expect(report.alarms).toContain("build-fails");
    expect(report.objects).toEqual([]);
  });
});
