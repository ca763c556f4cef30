// Takes the README screenshot of a running cluster. Run as root, with Chromium: npx tsx scripts/dashboard-picture.ts
// FILE
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { openDashboardPage } from "../test/e2e/dashboard-page.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
const args = ["bin/castle.js", "dashboard", "--no-open", "-f", process.argv[2] ?? "examples/lab/castle.yaml"];
const dashboard = execa(process.execPath, args, { cwd: root, reject: false });
const { browser, page } = await openDashboardPage(dashboard, { width: 1200, height: 860 });
try {
  await page.locator(".verdict.good", { hasText: "is healthy" }).waitFor({ timeout: 120_000 });
  await page.screenshot({ path: `${root}docs/dashboard.png` });
} finally {
  await browser.close();
  dashboard.kill("SIGINT");
  await dashboard;
}
