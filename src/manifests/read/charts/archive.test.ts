import { gunzipSync, gzipSync } from "node:zlib";
import { expect, it } from "vitest";
import { ChartBuilder, packChart } from "./archive.ts";

it("refuses an archive that ends in the middle of a file", async () => {
  const files = new Map([["values.yaml", Buffer.from("replicas: 30\n")]]);
  const archive = packChart(files);
  expect(await new ChartBuilder().addArchive(archive)).toEqual(files);
  const cut = gzipSync(gunzipSync(archive).subarray(0, 512 + "replicas: 3".length));
  await expect(new ChartBuilder().addArchive(cut)).rejects.toThrow("cut short");
});
