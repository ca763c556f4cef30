import { createSocket } from "node:dgram";
import { readFile, readdir, writeFile } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { execa } from "execa";
import { poll } from "../../support/poll.ts";
import { run } from "../../support/run.ts";

const NEIGHBOR_SETTINGS = "/proc/sys/net/ipv4/neigh";
/** Milliseconds that a machine of the same network has to answer. */
const RESPONSE_TIMEOUT_MS = 250;
/** How long to wait for the kernel's neighbor monitor to start. */
const MONITOR_TIMEOUT_MS = 3_000;
/** An address reserved for documentation (RFC 5737). */
const PROBE_ADDRESS = "192.0.2.1";

/**
 * Probes by ARP which machines hold each address on the networks of this process' namespace, and records every
 * response: two MAC addresses are two machines on one address. The kernel keeps the first response only and ignores
 * others for a second; during the probe each of them counts, and the kernel's own log shows all.
 * @returns every address with its holders' MAC addresses, upper case, sorted
 */
export async function findHolders(addresses: readonly string[]): Promise<Readonly<Record<string, string[]>>> {
  const holders = new Map(addresses.map((address) => [address, new Set<string>()]));
  const cards = Object.entries(networkInterfaces()).flatMap(([name, held]) =>
    (held ?? []).map(({ address, mac }) => ({ name, address, mac })),
  );
  for (const { address, mac } of cards) holders.get(address)?.add(mac.toUpperCase());
  const card = cards.find(({ name, address }) => name !== "lo" && address.includes("."))?.name;
  if (card === undefined || addresses.length === 0) return toSortedRecord(holders);
  const restore = await recordEveryResponse();
  const log = execa("ip", ["-o", "monitor", "neigh"], { reject: false, buffer: false, timeout: 10_000 });
  let text = "";
  log.stdout.on("data", (chunk: Buffer) => (text += chunk.toString("utf8")));
  try {
    await waitForMonitor(card, () => text);
    // The kernel answers from its neighbor table, and sends ARP only for addresses that it does not know.
    const flushes = addresses.map((address) => `neigh flush to ${address}`);
    await run("ip", ["-force", "-batch", "-"], { input: `${flushes.join("\n")}\n`, accept: [1, 2, 255] });
    text = "";
    await probeAll(addresses);
    // There is no way to know which response is the last.
    await delay(RESPONSE_TIMEOUT_MS);
  } finally {
    log.kill();
    await log;
    await restore();
  }
  for (const [, address = "", mac = ""] of text.matchAll(/^(\S+) dev \S+ lladdr (\S+) /gm)) {
    holders.get(address)?.add(mac.toUpperCase());
  }
  return toSortedRecord(holders);
}

/** Makes a change and waits to see it, which confirms that the monitor is running. */
async function waitForMonitor(card: string, log: () => string): Promise<void> {
  const change = `neigh replace ${PROBE_ADDRESS} lladdr 02:00:00:00:00:01 dev ${card} nud permanent\nneigh del ${PROBE_ADDRESS} dev ${card}\n`;
  await poll(
    async () => {
      await run("ip", ["-batch", "-"], { input: change });
      return log().includes(`${PROBE_ADDRESS} `) ? true : undefined;
    },
    {
      interval: 10,
      timeout: MONITOR_TIMEOUT_MS,
      onTimeout: () => new Error("the kernel's neighbor monitor did not start"),
    },
  );
}

/** Any datagram makes the kernel send ARP for the address; port 9 discards it. */
async function probeAll(addresses: readonly string[]): Promise<void> {
  const socket = createSocket("udp4");
  try {
    socket.on("error", () => undefined);
    await Promise.all(
      addresses.map(
        (address) => new Promise<void>((resolve) => socket.send("", 9, address, () => resolve())),
      ),
    );
  } finally {
    socket.close();
  }
}

/**
 * A negative lock time also records simultaneous replies.
 * @returns a function that restores the old setting
 */
async function recordEveryResponse(): Promise<() => Promise<void>> {
  const files = (await readdir(NEIGHBOR_SETTINGS)).map((card) => join(NEIGHBOR_SETTINGS, card, "locktime"));
  const before = await Promise.all(files.map(async (file) => [file, await readFile(file, "utf8")] as const));
  await Promise.all(files.map((file) => writeFile(file, "-1")));
  return async () => {
    await Promise.all(before.map(([file, value]) => writeFile(file, value.startsWith("-") ? "100" : value)));
  };
}

function toSortedRecord(holders: ReadonlyMap<string, ReadonlySet<string>>): Record<string, string[]> {
  return Object.fromEntries([...holders].map(([address, macs]) => [address, [...macs].sort()]));
}
