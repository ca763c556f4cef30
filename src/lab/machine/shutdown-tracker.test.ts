import { appendFile, mkdtemp, rm, truncate } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { BOOT_MARKER } from "./console.ts";
import { ShutdownTracker } from "./shutdown-tracker.ts";

const RESET = "[talos] 2026/11/23 18:11:48 reset sequence: 2 phase(s)\n";
const LAST = "[talos] 2026/11/23 18:11:49 phase shutdown (2/2): 1 tasks(s)\n";
const up = { resets: false, inLastPhase: false };

describe("ShutdownTracker", () => {
  let folder: string;
  let console: string;

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), "castle-descent-"));
    console = join(folder, "console.log");
  });
  afterEach(() => rm(folder, { recursive: true }));

  it("tracks a reset from console output that arrives in arbitrary chunks", async () => {
    const tracker = new ShutdownTracker();
    expect(await tracker.readProgress(console)).toEqual(up);
    for (const piece of [`${BOOT_MARKER}\n`, "boot sequence: 8 phase(s)\n", RESET.slice(0, 40)]) {
      await appendFile(console, piece);
      expect(await tracker.readProgress(console)).toEqual(up);
    }
    await appendFile(console, RESET.slice(40));
    expect(await tracker.readProgress(console)).toEqual({ resets: true, inLastPhase: false });
    await appendFile(console, `phase stopEverything (1/2): 1 tasks(s)\n${LAST}`);
    expect(await tracker.readProgress(console)).toEqual({ resets: true, inLastPhase: true });
    expect(await tracker.readProgress(console)).toEqual({ resets: true, inLastPhase: true });
  });

  it("does not report a reboot as a reset", async () => {
    await appendFile(console, `${BOOT_MARKER}\n[talos] phase reboot (3/3): 1 tasks(s)\n`);
    expect(await new ShutdownTracker().readProgress(console)).toEqual({ resets: false, inLastPhase: true });
  });

  it("clears its state at the next boot, as does a tracker that starts then", async () => {
    const tracker = new ShutdownTracker();
    await appendFile(console, `${BOOT_MARKER}\n${RESET}${LAST}`);
    expect(await tracker.readProgress(console)).toEqual({ resets: true, inLastPhase: true });
    await appendFile(console, `${BOOT_MARKER}\nboot sequence: 8 phase(s)\n`);
    expect(await tracker.readProgress(console)).toEqual(up);
    expect(await new ShutdownTracker().readProgress(console)).toEqual(up);
  });

  it("keeps tracking after the console is rotated", async () => {
    const tracker = new ShutdownTracker();
    await appendFile(console, `${BOOT_MARKER}\n${"x".repeat(500)}`);
    await tracker.readProgress(console);
    await truncate(console);
    await appendFile(console, LAST);
    expect(await tracker.readProgress(console)).toEqual({ resets: false, inLastPhase: true });
  });
});
