import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll } from "vitest";
import { recordedDocuments } from "../fixtures/recorded-documents.ts";

// Checks the document of every command that a test file ran, whether it was printed as JSON or as text. The file fails
// after its last test, so no test can tolerate a violation, and a violation hides no other result.
const file = join(tmpdir(), `castle-documents-${randomUUID()}.jsonl`);
process.env["CASTLE_TEST_DOCUMENTS"] = file;

afterAll(async () => {
  const ofChildren = existsSync(file) ? readFileSync(file, "utf8").trimEnd().split("\n") : [];
  rmSync(file, { force: true });
  const texts = new Set([...recordedDocuments.splice(0), ...ofChildren]);
  if (texts.size === 0) return;
  // Most test files run no command, and need not load the schemas.
  const { listSchemaViolations } = await import("../fixtures/schema-violations.ts");
  const violations = new Set([...texts].flatMap(listSchemaViolations));
  if (violations.size > 0) throw new Error(["Documents violate their schemas:", ...violations].join("\n  "));
});
