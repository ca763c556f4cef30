import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { fakeTerminal } from "../../test/fixtures/cli-context.ts";
import { selectParts } from "./parts.ts";

const cwd = fileURLToPath(new URL("../../examples/rack", import.meta.url));

test("a rack's parts always include talosctl and kubectl", async () => {
  const { context } = fakeTerminal({ cwd });
  const { names } = await selectParts(context, { all: false });
  expect(names).toEqual(["talosctl", "kubectl"]);
});
