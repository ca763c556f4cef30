import { request } from "node:http";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { BlogCastle } from "./blog-castle.ts";
import type { CastleCommand } from "./castle-command.ts";
import { nodesOf } from "./cluster.ts";
import { type DashboardPage, openDashboardPage } from "./dashboard-page.ts";

const TITLE = 'Rooks <b>and</b> "Kings" & <script>document.title = "gone"</script>';
/** Milliseconds: how long a node takes to come back, on a machine at work. */
const HEALED = 240_000;

/** The dashboard in a browser, on a castle that stands with its platform: whole, without a worker, off, and raised again. */
export function testDashboard(getCastle: () => CastleCommand, ingress: string): void {
  let castle: CastleCommand;
  let dashboard: ReturnType<CastleCommand["start"]>;
  let opened: DashboardPage;
  const verdict = (mood: string, text: string, timeout: number) =>
    opened.page.locator(`.verdict.${mood}`, { hasText: text }).waitFor({ timeout });

  beforeAll(async () => {
    castle = getCastle();
    dashboard = castle.start("dashboard", "--no-open");
    opened = await openDashboardPage(dashboard);
  });

  afterAll(async () => {
    await opened?.browser.close();
    dashboard.kill("SIGINT");
    await dashboard;
  });

  it("says on its first screen that the castle is healthy, and shows every node", async () => {
    await verdict("good", `${castle.name} is healthy`, HEALED);
    const names = (await nodesOf(castle)).map(({ name }) => name);
    const shown = await opened.page.locator(".machine.good h3").allTextContents();
    expect(shown.map((text) => text.replace(/^\S+ /, ""))).toEqual(names);
    // The timeline has these words too, after an election.
    expect(await opened.page.locator(".machine").getByText("leader").count()).toBe(1);
    expect(await opened.page.locator(".machine").getByText("holds the VIP").count()).toBe(1);
  });

  it("shows a site's title as the text that it is", async () => {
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
    await opened.page.getByText(TITLE).waitFor({ timeout: 60_000 });
    expect(await opened.page.title()).toContain(castle.name);
  });

  it("shows a worker's power cut within 2 s, and its return", async () => {
    const worker = (await nodesOf(castle)).find(({ role }) => role === "worker")?.name ?? "";
    await castle.run("lab", "power", "cut", worker);
    await opened.page.locator(".machine.bad", { hasText: worker }).waitFor({ timeout: 2_000 });
    await verdict("warning", `${worker} is off`, 2_000);
    await castle.run("lab", "power", "on", worker);
    await opened.page.locator(".machine.good", { hasText: worker }).waitFor({ timeout: HEALED });
    expect(await opened.page.locator(".machine.bad").count()).toBe(0);
  });

  it("keeps the cut in its timeline, tells its details to the keyboard, and filters by a kind", async () => {
    const { page } = opened;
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

  it("tells the truth with all nodes off, and follows up to its end", async () => {
    for (const { name } of await nodesOf(castle)) await castle.run("lab", "power", "cut", name);
    await verdict("bad", "All 5 machines are off", 5_000);
    const up = castle.run("up");
    await verdict("working", "castle up is at work", 10_000);
    await opened.page.locator(".lanes .steps li").first().waitFor({ timeout: 10_000 });
    await up;
    await opened.page.locator(".receipt", { hasText: /Done .* ago, in \d+/ }).waitFor({ timeout: 10_000 });
    expect(await opened.page.locator(".lanes").count()).toBe(0);
    await verdict("good", `${castle.name} is healthy`, HEALED);
  });

  it("is for the browser that has its address, under its own name", async () => {
    const { origin, port, search } = opened.address;
    const [cookie] = await opened.page.context().cookies();
    const session = `${cookie?.name}=${cookie?.value}`;
    expect(await ask(origin, { cookie: session })).toBe(200);
    expect(await ask(origin, { cookie: session, host: `castle.example:${port}` })).toBe(403);
    expect(await ask(origin, {})).toBe(403);
    expect(await ask(`${origin}/${search}`, {})).toBe(403);
  });

  it("ends with Ctrl-C, and the page says that it is gone", async () => {
    dashboard.kill("SIGINT");
    expect(await dashboard).toMatchObject({ exitCode: 0 });
    await opened.page.getByRole("alert").waitFor({ timeout: 10_000 });
    expect(await opened.page.locator(".machine").count()).toBe(5);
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
