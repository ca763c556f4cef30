import { mkdir, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { COMMANDS_PAGE, renderCommandsPage } from "./generate/commands-page.ts";
import { documentKinds, renderDocumentSchema, schemaFile } from "./generate/document-schemas.ts";
import { renderJsonSchema, SCHEMA_FILE } from "../src/spec/json-schema.ts";
import { REFERENCE_PAGE, renderReferencePage } from "./generate/reference-page.ts";

// The generated files. Unit tests fail if one is out of date.
const files = new Map([
  [SCHEMA_FILE, renderJsonSchema()],
  ...documentKinds.map((kind) => [schemaFile(kind), renderDocumentSchema(kind)] as const),
  [REFERENCE_PAGE, renderReferencePage()],
  [COMMANDS_PAGE, renderCommandsPage()],
]);

for (const [file, content] of files) {
  const path = fileURLToPath(new URL(`../${file}`, import.meta.url));
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, content);
}
