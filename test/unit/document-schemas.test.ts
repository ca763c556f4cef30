import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { documentKinds, renderDocumentSchema, schemaFile } from "../../scripts/generate/document-schemas.ts";

const order = (left: string, right: string) => (left < right ? -1 : 1);
const root = new URL("../../", import.meta.url);

test.each(documentKinds)("the schema of kind %s is up to date; `npm run schemas` regenerates it", (kind) => {
  expect(readFileSync(new URL(schemaFile(kind), root), "utf8")).toBe(renderDocumentSchema(kind));
});

test("the published schemas allow further fields at any depth", () => {
  const closed = documentKinds.filter((kind) => renderDocumentSchema(kind).includes('Properties": false'));
  expect(closed).toEqual([]);
});

test("every schema file belongs to an existing document kind", () => {
  const files = readdirSync(new URL("docs/schemas/output", root));
  expect(files.toSorted(order)).toEqual(
    documentKinds.map((kind) => schemaFile(kind).split("/").at(-1) ?? "").toSorted(order),
  );
});
