import { loadCastle, readSiteFile } from "../../cluster/config/spec-file.ts";
import { validateCastle } from "../../features/init/validate.ts";
import { apiAddress } from "../../spec/control-planes.ts";
import { BUILT_IN_POOLS } from "../../spec/edit/pool-section.ts";
import { listPhysical } from "../../spec/metal.ts";
import { describeUntested, getVersions } from "../../spec/untested.ts";
import { describeValues } from "../../spec/values.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

export const validate = createCommand(async (context, { file }: FileFlags & OutputFlags) => {
  const publication = await readSiteFile(context, file);
  if (publication !== undefined) {
    const sites = publication.sites.map(({ name, host, image }) => ({ name, host, image }));
    return createResult({
      kind: "Validation",
      data: { nodes: [], sites, faults: [], warnings: [] },
      text: [
        `${file} is valid: sites to publish, without a cluster`,
        ...sites.map(({ name, host, image }) => `  ${name}  ${host}  ${image}`),
      ].join("\n"),
    });
  }
  const castleContext = await loadCastle(context, file);
  const { castle } = castleContext;
  const specWarnings = await validateCastle(castleContext);
  const nodes = castle.nodes.map(({ name, role, pool, address, host, vmid, mac, nics }) => ({
    name,
    role,
    pool,
    address,
    host,
    vmid,
    macs: [mac, ...nics.map((card) => card.mac)],
  }));
  // Only for JSON: in text output, `loadCastle` has already printed this warning.
  const untested = describeUntested(getVersions(castle));
  const all =
    untested === undefined ? specWarnings : [{ id: "untested-version", ...untested }, ...specWarnings];
  const values = describeValues(castle);
  const physical = new Set(listPhysical(castle).map(({ name }) => name));
  return createResult({
    kind: "Validation",
    data: { castle: castle.name, nodes, faults: [], warnings: all, ...values },
    text: [
      `${file} is valid: cluster ${castle.name}, ${castle.network.vip === undefined ? "API" : "VIP"} ${apiAddress(castle)}`,
      ...nodes.map(
        ({ name, pool, address, host }) =>
          `  ${name}  ${address}  ${physical.has(name) ? "physical" : `on ${host}`}${BUILT_IN_POOLS.includes(pool) ? "" : `  in pool ${pool}`}`,
      ),
      ...values.notes.map((note) => `· ${note}`),
      ...specWarnings.map(({ message, hint }) => `! ${message}${hint === undefined ? "" : `\n  ${hint}`}`),
    ].join("\n"),
  });
});
