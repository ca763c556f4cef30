import { expect, it } from "vitest";
import { parse } from "yaml";
import { planFiles } from "./folder.ts";
import { renderImageApp, VOLUMES_FILE } from "./manifests.ts";
import { assertClaimsKept, parseVolumes } from "./volumes.ts";

const render = (...flags: readonly string[]) => renderImageApp("wiki", "wiki:1", 80, parseVolumes(flags));

it("names claims after their paths, in any order", () => {
  expect(parseVolumes(["/var/lib/My App/:1.5GB", "/data:10GiB", "/данные:5Mi"])).toEqual([
    { name: "data", path: "/data", size: "10Gi" },
    { name: "var-lib-my-app", path: "/var/lib/My App", size: "1.5G" },
    { name: expect.stringMatching(/^data-[\da-f]{8}$/), path: "/данные", size: "5Mi" },
  ]);
});

it.each(["/data", "data:1Gi", "/:1Gi", "/a/..:1Gi", "/data:10", "/data:0Gi", "/a\nb:1Gi"])(
  "refuses %j",
  (text) => {
    expect(() => parseVolumes([text])).toThrow("expected the absolute path");
  },
);

it("refuses two paths for one claim", () => {
  expect(() => parseVolumes(["/a/b:1Gi", "/a-b:1Gi"])).toThrow("share the claim a-b");
});

it("mounts the claim in one pod at a time", () => {
  expect(parse(render("/1 #:1Gi")["deployment.yaml"] ?? "").spec).toMatchObject({
    strategy: { type: "Recreate" },
    template: {
      spec: {
        containers: [{ volumeMounts: [{ name: "1", mountPath: "/1 #" }] }],
        volumes: [{ name: "1", persistentVolumeClaim: { claimName: "1" } }],
      },
    },
  });
});

it("lets an application gain a volume, but not lose one", () => {
  const claims = planFiles("wiki", planFiles("wiki", {}, render()), render("/data:1Gi"))[VOLUMES_FILE];
  expect(() => assertClaimsKept("wiki", claims, parseVolumes(["/data:1GiB", "/cache:1Gi"]))).not.toThrow();
  expect(() => assertClaimsKept("wiki", claims, [])).toThrow("volume data of 1Gi");
});
