import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { type Browser, type Page, chromium } from "playwright-core";
import { EVENTUALLY } from "./castle-command.ts";

interface Dashboard {
  readonly stdout: Readable | null;
  kill(signal: "SIGINT"): boolean;
}

export interface DashboardPage {
  readonly page: Page;
  readonly browser: Browser;
  /** The printed address, which has been used. */
  readonly address: URL;
  /** Milliseconds from the request to the first verdict about the whole castle. */
  readonly firstVerdict: number;
}

interface Look {
  readonly width?: number;
  readonly height?: number;
  readonly colorScheme?: "light" | "dark";
}

/** Opens the page of a running `castle dashboard --no-open` in Debian's Chromium; the caller closes it. */
export async function openDashboardPage(
  dashboard: Dashboard,
  { width = 1280, height = 800, colorScheme = "light" }: Look = {},
): Promise<DashboardPage> {
  const address = new URL(await readFirstLine(dashboard.stdout ?? Readable.from([])));
  // As root, Chromium cannot have its own sandbox; it opens nothing but this page.
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium", args: ["--no-sandbox"] });
  const page = await browser.newPage({ viewport: { width, height }, colorScheme });
  page.setDefaultTimeout(EVENTUALLY.timeout);
  const begun = performance.now();
  await page.goto(address.href);
  await page.locator(".verdict:not(.unknown)").waitFor();
  return { page, browser, address, firstVerdict: performance.now() - begun };
}

export function waitForVerdict(page: Page, mood: string, text: string): Promise<void> {
  return page.locator(`.verdict.${mood}`, { hasText: text }).waitFor();
}

async function readFirstLine(stream: Readable): Promise<string> {
  for await (const line of createInterface({ input: stream })) return line;
  throw new Error("castle dashboard ended without an address");
}
