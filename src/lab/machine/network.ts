import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { exists } from "../../support/exists.ts";
import { run } from "../../support/run.ts";
import { sha256 } from "../../support/sha256.ts";
import type { MachineConfig, NetworkCard } from "./machine.ts";
import { lanNamespace, NETNS_FOLDER } from "../namespaces.ts";
import { cableName } from "./names.ts";

/** The first card is on the LAN, whatever its VLAN. Every other pair of bridge and VLAN is its own switch. */
function findSwitch({ cards: [first] }: MachineConfig, { bridge, vlan }: NetworkCard): string {
  if (bridge === first?.bridge && vlan === first.vlan) return bridge;
  // An interface's name has at most 15 characters.
  return `sw${sha256(`${bridge}/${vlan ?? ""}`).slice(0, 12)}`;
}

/** `ip -batch` lines to run inside the LAN: a cable from the switch to each card, plugged in. */
export function cableLines(config: MachineConfig, namespace: string): readonly string[] {
  return config.cards.flatMap((card, index) => {
    const mtu = card.mtu === undefined ? "" : ` mtu ${card.mtu}`;
    const cable = cableName(config.vmid, index);
    return [
      `link add ${cable}${mtu} type veth peer name eth${index}${mtu} address ${card.mac} netns ${namespace}`,
      `link set ${cable} master ${findSwitch(config, card)} up`,
    ];
  });
}

/** `ip -batch` lines to run inside the machine's namespace: the settings of ipconfigN, and nothing else. */
export function cardLines(config: MachineConfig): readonly string[] {
  return [
    "link set lo up",
    ...config.cards.flatMap(({ address, gateway }, index) => [
      `link set eth${index} up`,
      ...(address === undefined ? [] : [`address add ${address} dev eth${index}`]),
      ...(gateway === undefined ? [] : [`route add default via ${gateway} dev eth${index}`]),
    ]),
  ];
}

/**
 * Makes the machine's namespace and connects it to the LAN. Expects that nothing of it is left (`disconnect`).
 * @throws CastleError machine/no-lan
 */
export async function connect(lab: string, config: MachineConfig, namespace: string): Promise<void> {
  const lan = await prepareSwitches(lab, config);
  await run("ip", ["netns", "add", namespace]);
  await runIpBatch(lan, cableLines(config, namespace));
  await runIpBatch(namespace, cardLines(config));
}

/** Connects a tap device to the LAN for each card of a virtual machine. @throws CastleError machine/no-lan */
export async function connectTaps(lab: string, config: MachineConfig): Promise<void> {
  const lines = config.cards.flatMap((card, index) => {
    const cable = cableName(config.vmid, index);
    return [
      `tuntap add ${cable} mode tap`,
      `link set ${cable} mtu ${card.mtu ?? 1500} master ${findSwitch(config, card)} up`,
    ];
  });
  await runIpBatch(await prepareSwitches(lab, config), lines);
}

/** @returns the LAN's namespace */
async function prepareSwitches(lab: string, config: MachineConfig): Promise<string> {
  const lan = lanNamespace(lab);
  if (!(await namespaceExists(lan))) {
    throw new CastleError("machine/no-lan", {
      message: `Machine ${config.vmid} cannot start: the network namespace ${lan} does not exist`,
      hint: "castle lab up",
    });
  }
  const switches = config.cards
    .slice(1)
    .map((card) => `link add ${findSwitch(config, card)} up type bridge mcast_snooping 0`);
  if (switches.length > 0) await runIpBatch(lan, switches, "force");
  return lan;
}

/** Pulls all cables of a machine; the namespace's addresses are cut off immediately, even if a process still holds it. */
export async function unplug(lab: string, vmid: number): Promise<void> {
  const lan = lanNamespace(lab);
  const cables = await cablesOf(lan, vmid);
  if (cables.length === 0) return;
  const lines = cables.map((cable) => `link delete ${cable}`);
  await runIpBatch(lan, lines, "force");
}

/** Removes the machine's namespace and cables. */
export async function disconnect(lab: string, vmid: number, namespace: string): Promise<void> {
  await unplug(lab, vmid);
  if (await namespaceExists(namespace)) await run("ip", ["netns", "delete", namespace], { accept: [1] });
}

/** Disconnects a machine from the switch or reconnects it, without changing its cards. */
export async function setCables(lab: string, vmid: number, up: boolean): Promise<void> {
  const lan = lanNamespace(lab);
  const cables = await cablesOf(lan, vmid);
  await runIpBatch(
    lan,
    cables.map((cable) => `link set ${cable} ${up ? "up" : "down"}`),
  );
}

function namespaceExists(namespace: string): Promise<boolean> {
  return exists(join(NETNS_FOLDER, namespace));
}

/** Names of the veth links in a namespace; none if there is no such namespace. */
export function vethNames(namespace: string): Promise<readonly string[]> {
  return listLinks(namespace, ["type", "veth"]);
}

async function listLinks(namespace: string, filter: readonly string[] = []): Promise<readonly string[]> {
  if (!(await namespaceExists(namespace))) return [];
  const { stdout } = await run("ip", ["-n", namespace, "-o", "link", "show", ...filter], {
    accept: [1, 255],
  });
  return [...stdout.matchAll(/^\d+: ([^@:\s]+)/gm)].map((match) => match[1] ?? "");
}

async function cablesOf(lan: string, vmid: number): Promise<readonly string[]> {
  const cable = new RegExp(`^vm${vmid}n\\d+$`);
  return (await listLinks(lan)).filter((name) => cable.test(name));
}

/** Runs all lines in one `ip` process. `force` continues after a line that fails because it was already applied. */
async function runIpBatch(namespace: string, lines: readonly string[], mode?: "force"): Promise<void> {
  const force = mode === undefined ? [] : ["-force"];
  await run("ip", ["-n", namespace, ...force, "-batch", "-"], {
    input: `${lines.join("\n")}\n`,
    ...(mode === undefined ? {} : { accept: [1] }),
  });
}
