import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { CastleCommand } from "./castle-command.ts";
import { nodesOf } from "./cluster.ts";

const MAX_LINES = 50;
const MAX_LINE_LENGTH = 400;
const JOURNALS = 3;
/** A node or API server that hangs must not hold up the report. */
const COMMAND_TIMEOUT_SECONDS = 20;
/** containerd logs this once when it starts without its CRI plugin, long before its last lines. */
const CRI_FAILURE = /failed to load|level=(?:error|fatal)/;
const FLUX_CONDITIONS = String.raw`jsonpath={range .items[*]}{.kind}/{.metadata.name}{range .status.conditions[*]} [{.type}={.status} {.reason}: {.message}]{end}{"\n"}{end}`;

/** What is needed to find the cause of a failure after the lab is gone. The most useful comes last, since logs get cut. */
export async function collectDiagnostics(castle: CastleCommand): Promise<string> {
  const sections: string[] = [];
  const add = (title: string, text: string) => sections.push(`--- ${castle.name}: ${title}\n${tail(text)}`);
  for (const { name, address, vmid } of await nodesOf(castle).catch(() => [])) {
    add(
      `console of ${name}`,
      await readLog(join(castle.labs.state, "machines", String(vmid), "console.log")),
    );
    const logs = ["talosctl", "--", "-n", address, "logs"];
    const [kubelet, cri] = await Promise.all([
      capture(castle, ...logs, "kubelet"),
      capture(castle, ...logs, "cri"),
    ]);
    add(`kubelet of ${name}`, kubelet);
    const failures = cri.split("\n").filter((line) => CRI_FAILURE.test(line));
    add(`cri of ${name}`, [...failures.slice(0, 15), tail(cri, 15)].join("\n"));
  }
  add("lab daemon", await readLog(castle.labs.log));
  const get = (...args: string[]) => capture(castle, "kubectl", "--", "get", "-A", ...args);
  add("pods", await get("pods", "-o", "wide"));
  add("events", await get("events", "--sort-by=.lastTimestamp"));
  add("Flux conditions", await get("gitrepositories,kustomizations", "-o", FLUX_CONDITIONS));
  const journals = join(castle.home, "journal");
  for (const name of (await readdir(journals).catch((): string[] => [])).toSorted().slice(-JOURNALS)) {
    add(`journal ${name}`, await readLog(join(journals, name)));
  }
  return sections.join("\n");
}

function readLog(path: string): Promise<string> {
  return readFile(path, "utf8").catch(String);
}

async function capture(castle: CastleCommand, ...args: readonly string[]): Promise<string> {
  const { stdout, stderr } = await castle.startWithTimeout(COMMAND_TIMEOUT_SECONDS, ...args);
  return `${stdout}\n${stderr}`;
}

function tail(text: string, lines = MAX_LINES): string {
  return text
    .trim()
    .split("\n")
    .slice(-lines)
    .map((line) => line.slice(0, MAX_LINE_LENGTH))
    .join("\n");
}
