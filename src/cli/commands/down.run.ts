import { changeCastle } from "../../context/change-castle.ts";
import { findInfrastructure } from "../../context/infrastructure.ts";
import { closeEmptyLab, labExists } from "../../context/lab.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { findExtraDisks } from "../../lifecycle/infrastructure/extra-disks.ts";
import { down } from "../../lifecycle/reset/down.ts";
import { confirmDeletion } from "../confirm-deletion.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

export const deleteCastle = createCommand(
  async (context, { file, yes }: FileFlags & OutputFlags & YesFlags) => {
    const castleContext = await loadCastle(context, file);
    const { castle, env } = castleContext;
    const { name, hypervisor, gitops } = castle;
    const lab = hypervisor.kind === "lab" ? hypervisor.lab : undefined;
    if (lab !== undefined && !(await labExists(context, lab))) {
      return {
        kind: "CastleGone",
        data: { castle: name, machines: [], extraDisks: [] },
        text: `Castle ${name} is down already`,
      };
    }
    const releases = lab !== undefined && gitops !== undefined ? ", and the sites' releases in its lab" : "";
    const listing = findInfrastructure(castleContext).then((infrastructure) =>
      infrastructure === undefined ? [] : findExtraDisks({ ...castleContext, infrastructure }),
    );
    const what = `delete the machines of castle ${name} with all data on their disks${releases}`;
    // A missing --yes is reported before a hypervisor that does not answer. Either one ends the command.
    await confirmDeletion(context, yes, what, await listing.catch(() => []));
    const extraDisks = await listing;
    const machines = await changeCastle(castleContext, { verb: "down" }, (run) => down(run, env));
    if (lab !== undefined) await closeEmptyLab(context, lab);
    return {
      kind: "CastleGone",
      data: { castle: name, machines, extraDisks },
      text: `Castle ${name} is down: ${machines.length === 0 ? "it had no machines" : `${machines.join(", ")} deleted`}`,
    };
  },
);
