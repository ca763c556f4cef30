// Watches the volume at $VOLUME during a backup, and sets aside what changes. It ends with its input.
import { writeSync } from "node:fs";
import { createInterface } from "node:readline";
import type { Request } from "../../../../cluster/backup/volumes/point-in-time/protocol.ts";
import { WatchedVolume } from "./watch-volume.ts";

// The reason is stored unencrypted, and the message of a failed system call names a file.
process.on("uncaughtException", ({ message, code, syscall }: NodeJS.ErrnoException) => {
  const error = code === undefined ? message : `${syscall ?? "a call"} failed with ${code} on its node`;
  writeSync(1, `${JSON.stringify({ error })}\n`);
  process.exit(1);
});

const volume = new WatchedVolume(process.env["VOLUME"] ?? "");
for await (const line of createInterface({ input: process.stdin })) {
  const request: Request = JSON.parse(line);
  process.stdout.write(`${JSON.stringify(await volume[request.type](request))}\n`);
}
