import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readPath } from "../../src/manifests/read/repository/read.ts";
import { readPage } from "../fixtures/manual.ts";
import { diagnose } from "../fixtures/examination/diagnose.ts";

test("the doctor finds nothing in the manifests of the tunnel and the tailnet", async () => {
  const page = ["tasks/tunnel", "tasks/tailnet"].map(readPage).join("\n");
  const folder = await mkdtemp(join(tmpdir(), "castle-outside-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  for (const [, file = "", text = ""] of page.matchAll(/^ {3}# (\S+\.yaml)\n([\s\S]*?)^ {3}```/gm)) {
    await mkdir(dirname(join(folder, file)), { recursive: true });
    await writeFile(join(folder, file), text.replaceAll(/^ {3}/gm, ""));
  }
  await writeFile(
    join(folder, "tunnel/secret.yaml"),
    "{apiVersion: v1, kind: Secret, metadata: {name: tunnel}}",
  );

  const { charts, diagnoses, unread } = await readPath(".", folder);
  const workloads = charts.flatMap(({ manifests }) => manifests).filter(({ kind }) => kind === "Deployment");
  expect(workloads.map(({ namespace }) => namespace).toSorted()).toEqual(["tailnet", "tunnel"]);
  expect([...diagnoses, ...unread, ...charts.flatMap(diagnose)]).toEqual([]);
});
