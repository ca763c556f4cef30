import { gunzipSync, gzipSync } from "node:zlib";
import { expect, it } from "vitest";
import { ChartBuilder, packChart } from "./archive.ts";

it("refuses an archive that ends in the middle of a file", () => {
  const files = new Map([["values.yaml", Buffer.from("replicas: 30\n")]]);
  const archive = packChart(files);
  expect(new ChartBuilder().addArchive(archive).files).toEqual(files);
  const cut = gzipSync(gunzipSync(archive).subarray(0, 512 + "replicas: 3".length));
  expect(() => new ChartBuilder().addArchive(cut)).toThrow("cut short");
});
