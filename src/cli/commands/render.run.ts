import { join } from "node:path";
import { render } from "../../features/up/render.ts";
import { describeValues } from "../../spec/values.ts";
import { createResult } from "../create-result.ts";
import { createClusterCommand } from "../cluster-command.ts";
import type { RenderFlags } from "./render.ts";

export const renderCastle = createClusterCommand(async (context, { to }: RenderFlags) => {
  const { castle } = context;
  const { folder, files } = await render(context, to);
  const values = describeValues(castle);
  return createResult({
    kind: "Rendered",
    data: { castle: castle.name, folder, files, ...values },
    text: [
      `Wrote ${files.length} files to ${to}, readable only by you because they contain the cluster's secrets. ${join(to, "README.md")} explains how to use them`,
      ...values.notes.map((note) => `· ${note}`),
    ].join("\n"),
  });
});
