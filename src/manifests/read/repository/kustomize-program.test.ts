import { readFileSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { checkFiles, writeFolder } from "../../../../test/fixtures/doctor-files.ts";

const MAP = "{apiVersion: v1, kind: ConfigMap, metadata: {name: zones}}";
const FILES = { "kustomization.yaml": "resources: [map.yaml]", "map.yaml": MAP };
const PASS_PROBE = `case "$2" in *-0) echo '${MAP}'; exit;; esac`;

function writeProgram(script: string): string {
  const kustomize = `#!/bin/sh\n[ "$1" = version ] && echo v4.5.7 && exit\n${script}\n`;
  return join(writeFolder({ kustomize }), "kustomize");
}

test.each([
  [`echo 'Error: json: unknown field "sortOptions"' >&2; exit 1`, "is too old"],
  ["exit 126", "failed with status 126"],
  ["echo hello", "failed a test build"],
])("an unusable program is named, and the fallback builds: %s", async (script, reason) => {
  const { unseen, diagnoses, manifests } = await checkFiles(FILES, ["/absent/kubectl", writeProgram(script)]);
  expect(unseen).toEqual([
    expect.stringContaining(`kustomize v4.5.7 was not used: it ${reason}`),
    expect.stringContaining("approximated"),
  ]);
  expect(diagnoses).toEqual([]);
  expect(manifests).toHaveLength(1);
});

test.each([
  ["echo 'panic: nil' >&2; exit 2", "failed with status 2", {}],
  ["exec /bin/sleep 600", "did not finish in 2 s", { timeout: 2000 }],
  ["exec /bin/cat /dev/zero", "printed more than 64 MB", {}],
])("a build without a result is unknown: %s", async (script, reason, options) => {
  const { unread, diagnoses } = await checkFiles(FILES, [writeProgram(`${PASS_PROBE}\n${script}`)], options);
  expect(unread).toEqual([`kustomization.yaml:1 cannot be built: kustomize v4.5.7 ${reason}`]);
  expect(diagnoses).toEqual([]);
});

test("two clusters share one build, in a temporary folder that is deleted", async () => {
  const program = writeProgram(`${PASS_PROBE}\necho "$2" >> "$0.log"`);
  const app =
    "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: a}, spec: {path: maps}}";
  const { root } = await checkFiles({ "east/a.yaml": app, "west/a.yaml": app, "maps/map.yaml": MAP }, [
    program,
  ]);
  const builds = readFileSync(`${program}.log`, "utf8").trim().split("\n");
  expect(builds).toHaveLength(1);
  expect(() => readdirSync(dirname(builds[0] ?? ""))).toThrow("ENOENT");
  expect(readdirSync(join(root, "maps"))).toEqual(["map.yaml"]);
});

test.each(['"no \\"zone\\""', '<\n\tno "zone"\n\tat all\n >'])("reads the klog error %j", async (error) => {
  const script = `${PASS_PROBE}\necho 'E0102 run.go:72] "command failed" err=${error}' >&2; exit 1`;
  expect((await checkFiles(FILES, [writeProgram(script)])).diagnoses).toMatchObject([
    { message: 'no "zone"' },
  ]);
});
