import { readFile } from "node:fs/promises";
import { writeFileAtomic } from "../../support/write-file.ts";

/** The LAN's domain, and the only one that supports DNS challenges. */
const ORIGIN = "lan";

/** UDP port of the LAN's gateway at which its zone can be changed. */
export const NAME_UPDATES_PORT = 5353;

/** A zone record, such as `*.fortress.lan. A 192.168.1.230`. */
type RecordText = string;

/** Edits the zone file, creating it if needed. The server reloads it when its serial number increases. */
export async function editZone(
  file: string,
  edit: (records: readonly RecordText[]) => readonly RecordText[],
): Promise<void> {
  const text = await readFile(file, "utf8").catch(() => "");
  const [, serial = "0"] = /SOA \S+ \S+ (\d+)/.exec(text) ?? [];
  const records = edit(
    text
      .split("\n")
      .slice(HEADER_LINES)
      .filter((line) => line !== ""),
  );
  const lines = [
    `${ORIGIN}. 5 IN SOA ns.${ORIGIN}. nobody.${ORIGIN}. ${Number(serial) + 1} 3600 600 86400 5`,
    `${ORIGIN}. 5 IN NS ns.${ORIGIN}.`,
    ...records,
  ];
  await writeFileAtomic(file, `${lines.join("\n")}\n`);
}
const HEADER_LINES = 2;

export function formatRecord(name: string, type: "A" | "TXT", data: string): RecordText {
  return `${name.toLowerCase().replace(/\.?$/, ".")} 5 IN ${type} ${data}`;
}

export function isInZone(name: string): boolean {
  return name.toLowerCase().replace(/\.$/, "").endsWith(`.${ORIGIN}`);
}
