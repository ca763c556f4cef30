import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { renderJsonSchema, SCHEMA_FILE } from "./json-schema.ts";

test("the schema for editors is up to date; `npm run schemas` regenerates it", () => {
  expect(readFileSync(new URL(`../../${SCHEMA_FILE}`, import.meta.url), "utf8")).toBe(renderJsonSchema());
});
