import { request } from "node:http";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { BlogCastle } from "./blog-castle.ts";
import type { CastleCommand } from "./castle-command.ts";
import { nodesOf } from "./cluster.ts";
import { type DashboardPage, openDashboardPage, waitForVerdict } from "./dashboard-page.ts";

const TITLE = 'Rooks <b>and</b> "Kings" & <script>document.title = "gone"</script>';

/** Runs `castle dashboard`, with its page open in Chromium, during the tests of the enclosing block. */
function useDashboard(getCastle: () => CastleCommand) {
  let dashboard: ReturnType<CastleCommand["start"]>;
  let opened: DashboardPage;

  beforeAll(async () => {
    dashboard = getCastle().start("dashboard", "--no-open");
    opened = await openDashboardPage(dashboard);
  });

  afterAll(async () => {
    await opened?.browser.close();
    dashboard.kill("SIGINT");
    await dashboard;
  });

  return () => ({ ...opened, dashboard, castle: getCastle() });
}

/** @param getCastle a healthy castle of five nodes with its platform */
export function testDashboard(getCastle: () => CastleCommand, ingress: string): void {
  const getDashboard = useDashboard(getCastle);

  it("shows on its first screen that the cluster is healthy, and lists every node", async () => {
    const { castle, page } = getDashboard();
    await waitForVerdict(page, "good", `${castle.name} is healthy`);
    const names = (await nodesOf(castle)).map(({ name }) => name);
    const shown = await page.locator(".machine.good h3").allTextContents();
    expect(shown.map((text) => text.replace(/^\S+ /, ""))).toEqual(names);
    // The timeline has these words too, after an election.
    expect(await page.locator(".machine").getByText("leader").count()).toBe(1);
    expect(await page.locator(".machine").getByText("VIP", { exact: true }).count()).toBe(1);
  });

  it("shows a site's title as plain text", async () => {
    const { castle, page } = getDashboard();
    const blog = await BlogCastle.on(castle, ingress);
    const file = join(blog.source, "hugo.toml");
    const config = await readFile(file, "utf8");
    await writeFile(
      file,
      config.replace(/^title = .*$/m, () => `title = '${TITLE}'`),
    );
    await blog.git("commit", "-q", "-a", "-m", "Another title");
    await blog.git("push", "-q");
    await blog.publish();
    await page.getByText(TITLE).waitFor();
    expect(await page.title()).toContain(castle.name);
  });

  it("accepts only the browser that opened its URL, and only its own host name", async () => {
    const { page, address } = getDashboard();
    const { origin, port, search } = address;
    const [cookie] = await page.context().cookies();
    const session = `${cookie?.name}=${cookie?.value}`;
    expect(await ask(origin, { cookie: session })).toBe(200);
    expect(await ask(origin, { cookie: session, host: `castle.example:${port}` })).toBe(403);
    expect(await ask(origin, {})).toBe(403);
    expect(await ask(`${origin}/${search}`, {})).toBe(403);
  });

  it("exits on Ctrl-C, and the page shows an alert", async () => {
    const { dashboard, page } = getDashboard();
    dashboard.kill("SIGINT");
    expect(await dashboard).toMatchObject({ exitCode: 0 });
    await page.getByRole("alert").waitFor();
    expect(await page.locator(".machine").count()).toBe(5);
  });
}

/**
 * `npm run bench -- dashboard` measures how soon the page shows these faults.
 * @param getCastle a healthy castle of five nodes with a published site
 */
export function testDashboardOnFaults(getCastle: () => CastleCommand): void {
  const getDashboard = useDashboard(getCastle);

  it("shows a worker's power cut, and its return", async () => {
    const { castle, page } = getDashboard();
    await waitForVerdict(page, "good", `${castle.name} is healthy`);
    const worker = (await nodesOf(castle)).find(({ role }) => role === "worker")?.name ?? "";
    await castle.run("lab", "power", "cut", worker);
    await page.locator(".machine.bad", { hasText: worker }).waitFor();
    await waitForVerdict(page, "warning", `${worker} is off`);
    await castle.run("lab", "power", "on", worker);
    await page.locator(".machine.good", { hasText: worker }).waitFor();
    expect(await page.locator(".machine.bad").count()).toBe(0);
  });

  it("shows the power cut in its timeline, with details on keyboard focus, and filters by kind", async () => {
    const { page } = getDashboard();
    const cut = page.locator(".lane").getByRole("button", { name: /worker-\d off/ });
    await cut.first().focus();
    await page.locator(".pointed", { hasText: /worker-\d off, \d+/ }).waitFor();
    // The more happened since, the further down it is.
    await page.getByRole("button", { name: /^Show all/ }).click();
    const events = page.locator(".events li");
    await events.filter({ hasText: "castle publish" }).first().waitFor();
    await page.getByRole("button", { name: "Machines", exact: true }).click();
    await events.filter({ hasText: "castle publish" }).first().waitFor({ state: "detached" });
    expect(await events.filter({ hasText: /worker-\d off/ }).count()).toBeGreaterThan(0);
    await page.getByRole("button", { name: "Machines", exact: true }).click();
    await page.getByRole("img", { name: /^CPU: .*cp-1 \d+ %/ }).waitFor();
  });

  it("reports that all nodes are off, and shows the progress of castle up until it ends", async () => {
    const { castle, page } = getDashboard();
    for (const { name } of await nodesOf(castle)) await castle.run("lab", "power", "cut", name);
    await waitForVerdict(page, "bad", "All 5 machines are off");
    const up = castle.run("up");
    await waitForVerdict(page, "working", "castle up is running");
    await page.locator(".lanes .steps li").first().waitFor();
    await up;
    await page.locator(".receipt", { hasText: /Done .* ago, in \d+/ }).waitFor();
    expect(await page.locator(".lanes").count()).toBe(0);
    await waitForVerdict(page, "good", `${castle.name} is healthy`);
  });
}

/** @returns the answer's status */
function ask(url: string, headers: Readonly<Record<string, string>>): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    request(url, { headers }, (response) => {
      response.resume();
      resolve(response.statusCode);
    })
      .on("error", reject)
      .end();
  });
}
