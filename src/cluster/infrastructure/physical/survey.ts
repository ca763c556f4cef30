import { CastleError } from "../../../support/errors/castle-error.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import {
  type BlockDevice,
  describeBlockDevice,
  findStablePath,
  hasOnlyTalos,
  listBlockDevices,
  matchesDisk,
} from "../../../clients/talos/block-devices.ts";
import { TalosClient } from "../../../clients/talos/client.ts";
import { firmwareStates } from "../../../clients/talos/kinds.ts";
import { getVersion } from "../../../clients/talos/machine.ts";
import { queryMaintenance } from "../../../clients/talos/node-ownership.ts";
import { findNodeLink, type Hardware, type NodeLink } from "../../../clients/talos/physical-config.ts";
import { getResource } from "../../../clients/talos/resources.ts";
import type { CastleRun } from "../castle-run.ts";
import { APID_PORT } from "../client-config.ts";

export type SurveyRun = Pick<CastleRun, "infrastructure" | "signal">;

const QUERY_TIMEOUT_MS = 5_000;

/** Whether a physical machine is in maintenance mode, has any configuration, or does not respond. */
export async function probeMachine(
  { infrastructure, signal }: SurveyRun,
  { name, address }: CastleNode,
): Promise<"silent" | "new" | "stranger"> {
  const endpoint = await infrastructure.reach(address, APID_PORT);
  return (await queryMaintenance({ endpoint, name }, { signal, deadline: QUERY_TIMEOUT_MS })).kind;
}

/** The hardware of a machine in maintenance mode. */
interface MachineSurvey {
  readonly disks: readonly BlockDevice[];
  readonly link: NodeLink | undefined;
  readonly architecture: string;
  readonly secureBoot: boolean;
}

/** @throws CastleError talos/… */
export async function surveyMachine(
  { infrastructure, signal }: SurveyRun,
  { name, address }: CastleNode,
): Promise<MachineSurvey> {
  const client = new TalosClient({ endpoint: await infrastructure.reach(address, APID_PORT), name });
  const [disks, link, { architecture }, firmware] = await Promise.all([
    listBlockDevices(client, { signal }),
    findNodeLink(client, address, { signal }),
    getVersion(client, { signal }),
    getResource(client, firmwareStates, "securitystate", { signal }),
  ]).finally(() => client.close());
  return { disks, link, architecture, secureBoot: firmware?.spec.secureBoot === true };
}

/** What the first configuration does to a machine. */
export interface Installation extends Hardware {
  /** False: Talos is on the disk already. */
  readonly runsInstaller: boolean;
  /** What the user has to agree to; it completes "This will …". Undefined: no data is at stake. */
  readonly question: string | undefined;
}

/** @throws CastleError infra/install-refused */
export function planInstallation(node: CastleNode, survey: MachineSurvey): Installation {
  const { name, address, adopted } = node;
  const { disks, link } = survey;
  assertMachineMatches(node, survey);
  const disk = findAdoptedDisk(node, disks) ?? selectDisk(node, disks);
  const isKnown = disk.hasTalos && link?.mac === node.mac.toLowerCase() && adopted?.like === undefined;
  const verb = disk.hasTalos
    ? `run ${name} (${address}) from`
    : `install Talos on ${name} (${address}) and erase`;
  return {
    disk: findStablePath(disk, disks),
    mac: link?.mac,
    cards: adopted === undefined || isKnown ? undefined : (link?.cards ?? []),
    runsInstaller: !disk.hasTalos,
    question: hasOnlyTalos(disk) ? undefined : `${verb} ${describeBlockDevice(disk, disks)}`,
  };
}

/** An adopted machine stays on its disk, which may have another kernel name by now. */
function findAdoptedDisk(
  { adopted, metal }: CastleNode,
  disks: readonly BlockDevice[],
): BlockDevice | undefined {
  if (adopted === undefined) return undefined;
  if (metal?.disk === undefined) return disks.find(({ hasTalos }) => hasTalos);
  return adopted.like === undefined ? disks.find(hasOnlyTalos) : undefined;
}

function selectDisk(node: CastleNode, disks: readonly BlockDevice[]): BlockDevice {
  const { name, metal: { disk: selector } = {} } = node;
  const key = `nodes.overrides.${name}.metal.disk`;
  const refuse = (
    reason: string,
    hint = `set ${node.adopted ? key : `metal.disk of its pool, or ${key},`} to the link, serial or wwid of one disk`,
  ) => {
    const lines = disks.map((disk) => `\n  ${describeBlockDevice(disk, disks)}`);
    return refusalError(node, `${reason}. Its disks:${lines.join("") || " none"}`, hint);
  };
  if (selector === undefined) throw refuse("castle.yaml selects no disk");
  const written = `metal.disk ${typeof selector === "string" ? selector : JSON.stringify(selector)}`;
  const matches = disks.filter((disk) => matchesDisk(disk, selector));
  const [disk, ...others] = matches.filter(({ isBootMedium }) => !isBootMedium);
  if (disk === undefined)
    throw refuse(`${written} matches ${matches.length === 0 ? "no disk" : "only a boot medium"}`);
  if (others.length > 0) throw refuse(`${written} matches ${others.length + 1} disks`);
  const installed = disks.find(({ hasTalos }) => hasTalos);
  if (installed === undefined || installed === disk) return disk;
  throw refuse(
    `${written} selects ${disk.path}, but Talos is installed on ${installed.path} and would stay there`,
    `select ${installed.path}; or disconnect that disk, and boot the machine from the ISO`,
  );
}

function assertMachineMatches(node: CastleNode, { link, secureBoot }: MachineSurvey): void {
  const { name, address, mac, adopted } = node;
  if (secureBoot !== (node.secureBoot === true)) {
    throw secureBoot
      ? refusalError(
          node,
          "it runs with secure boot, so it would not start an unsigned system",
          `set nodes.overrides.${name}.secureBoot: true`,
        )
      : refusalError(
          node,
          "castle.yaml requires secure boot, but it runs without",
          "boot the secure boot ISO with the firmware in setup mode, and enroll its keys",
        );
  }
  if (adopted !== undefined) return;
  if (link?.isCard !== true) {
    const hint =
      "give the address to an untagged network card, with a DHCP reservation or on the machine's console";
    throw refusalError(node, `none of its network cards has ${address} itself`, hint);
  }
  if (mac !== "" && mac.toLowerCase() !== link.mac) {
    const hint = `check that this is the right machine, then correct or remove nodes.overrides.${name}.mac`;
    throw refusalError(
      node,
      `the card with that address is ${link.mac.toUpperCase()}, but castle.yaml specifies ${mac}`,
      hint,
    );
  }
}

function refusalError({ name, address }: CastleNode, reason: string, hint: string): CastleError {
  return new CastleError("infra/install-refused", {
    message: `Talos cannot be installed on ${name} (${address}): ${reason}`,
    hint,
    details: { node: name, address },
  });
}
