import { isFailure } from "../../../support/errors/failure.ts";
import { type Report, runStep } from "../../../support/journal/step.ts";
import { parseJson } from "../../../support/json.ts";
import { type RepositorySession, runLocking } from "./repository-upkeep.ts";
import { isInitialized } from "./repository.ts";
import { rereadShape, rereadFile } from "../../../formats/backup/repository.ts";

const PARTS = 30;

/**
 * Checks the repository's structure and the next part of its data, at most once a day. A part that fails is read again
 * on every call, so damage is reported until it is repaired. Other failures are only warnings.
 * @throws CastleError backup/damaged
 */
export async function rereadData(
  session: RepositorySession,
  node: string,
  { report, now }: { readonly report: Report; readonly now: () => Date },
): Promise<void> {
  const { storage, castle } = session.repository;
  const file = rereadFile(castle);
  await runStep(report, { id: "reread-volumes", title: "Stored volume data reread" }, async () => {
    try {
      if (!(await isInitialized(session.repository))) return { detail: "no data is stored" };
      const last = rereadShape.safeParse(parseJson((await storage.read(file))?.toString() ?? "")).data;
      const day = now().toISOString().slice(0, 10);
      if (last?.day === day) return { detail: `part ${last.part} of ${PARTS}, earlier today` };
      const part = ((last?.part ?? 0) % PARTS) + 1;
      await runLocking(session, { node, args: ["check", `--read-data-subset=${part}/${PARTS}`] });
      await storage.write(file, Buffer.from(`${JSON.stringify({ part, day })}\n`));
      return { detail: `part ${part} of ${PARTS}` };
    } catch (error) {
      if (!isFailure(error) || error.code === "backup/damaged") throw error;
      report({ type: "warning", message: error.message, hint: error.hint });
      return { detail: "left for the next backup", incomplete: true };
    }
  });
}
