import { describe, expect, test } from "vitest";
import { type Files, checkFiles } from "../../../../test/fixtures/doctor-files.ts";

const flux = (name: string, path: string, version = "v1") => `
apiVersion: kustomize.toolkit.fluxcd.io/${version}
kind: Kustomization
metadata: {name: ${name}, namespace: flux-system}
spec: {path: ${path}, interval: 1h, prune: true, sourceRef: {kind: GitRepository, name: flux-system}}
`;
const CONFIG = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: mail}\n";

async function check(files: Files, rule = "kustomize-build") {
  return (await checkFiles(files, [])).diagnoses.filter(({ disease }) => disease === rule);
}

describe("paths that are relative to a subfolder", () => {
  const files = {
    "lesson/home/sync.yaml": flux("flux-system", "./home"),
    "lesson/home/mail.yaml": flux("mail", "./mail"),
    "lesson/mail/kustomization.yaml": "resources: [absent.yaml]",
  };

  test("are followed, with warnings, if the entry point's path is one of them", async () => {
    expect(await check(files)).toMatchObject([
      { severity: "warning", fix: expect.stringContaining("./lesson/home") },
      { severity: "warning", evidence: [expect.stringContaining("flux-system/mail")] },
    ]);
  });

  test("are not assumed for a tenant whose own repository has the same folder names", async () => {
    const tenants = ["east", "west"].map((name) => [
      `teams/${name}/mail.yaml`,
      flux("mail", name).replace("name: flux-system", "name: mail"),
    ]);
    expect(
      await check({ "sync.yaml": flux("teams", "./teams/east"), ...Object.fromEntries(tenants) }),
    ).toEqual([]);
  });

  test.each([
    { "lesson/home/sync.yaml": flux("flux-system", "./lesson/home") },
    { "lesson/home/sync.yaml": "" },
  ])("are critical otherwise: %#", async (change) => {
    expect((await check({ ...files, ...change }))[0]).toMatchObject({
      severity: "critical",
      object: "Flux Kustomization flux-system/mail",
    });
  });
});

test.each([
  ["v1beta1", "warning"],
  ["v1beta2", "critical"],
])("a missing namespace under a %s Kustomization: %s", async (version, severity) => {
  const files = { "sync.yaml": flux("mail", "./mail", version), "mail/config.yaml": CONFIG };
  expect(await check(files, "missing-namespace")).toMatchObject([{ severity }]);
});

test.each([
  ["helm: {chart: postfix}", []],
  ["defaultNamespace: mail", [{ severity: "critical" }]],
])("a Fleet overlay can patch an unseen object only with a chart: %s", async (bundle, expected) => {
  const found = await check({
    "mail/fleet.yaml": bundle,
    "mail/edge/kustomization.yaml": "patches: [{path: config.yaml}]",
    "mail/edge/config.yaml": CONFIG,
  });
  expect(found).toMatchObject(expected);
});

test.each(["<your key>", "RELAY_KEY"])(
  "the placeholder %s is critical only if an app deploys it",
  async (value) => {
    const files = { "mail/key.yaml": `${CONFIG}binaryData: {relayKey: ${value}}` };
    expect(await check(files, "refused-object")).toMatchObject([{ severity: "warning" }]);
    expect(await check({ ...files, "sync.yaml": flux("mail", "./mail") }, "refused-object")).toMatchObject([
      { severity: "critical" },
    ]);
  },
);
