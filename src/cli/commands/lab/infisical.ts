import { buildCommand } from "@stricli/core";
import { parseWholeNumber } from "../../flags.ts";

export const labInfisicalCommand = buildCommand({
  docs: {
    brief: "Run a mock Infisical server until interrupted",
    fullDescription:
      "Serves the subset of the Infisical API that castle uses on 127.0.0.1, so that you can try secrets: {infisical: …} without a real Infisical. It is independent of any lab, because secrets must outlive the cluster. They are stored in castle's state folder (mode 0600) and survive a restart.",
  },
  parameters: {
    flags: {
      port: {
        kind: "parsed",
        parse: parseWholeNumber,
        brief: "Port on 127.0.0.1; 0 selects a free port",
        default: "8480",
      },
    },
  },
  loader: async () => (await import("./infisical.run.ts")).serveInfisicalStandIn,
});
