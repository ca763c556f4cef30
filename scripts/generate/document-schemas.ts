import { z } from "zod";
import { type DocumentKind, documents, documentShape } from "../../src/cli/documents.ts";

export const documentKinds = Object.keys(documents).filter((name): name is DocumentKind => name in documents);

/** Path of a kind's JSON Schema, from the repository's root. */
export function schemaFile(kind: DocumentKind): string {
  const name = kind.replaceAll(/(?<=[a-z])[A-Z]/g, "-$&").toLowerCase();
  return `docs/schemas/output/${name}.schema.json`;
}

/** Renders the JSON Schema of a kind. Its objects allow further fields, so that it accepts later releases' documents. */
export function renderDocumentSchema(kind: DocumentKind): string {
  const schema = z.toJSONSchema(documentShape(kind), {
    override: ({ jsonSchema }) => {
      if (jsonSchema.additionalProperties === false) delete jsonSchema.additionalProperties;
    },
  });
  return `${JSON.stringify(schema, undefined, 2)}\n`;
}
