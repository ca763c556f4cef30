import type { InfisicalSDK } from "@infisical/sdk";
import { z } from "zod";
import { type InfisicalPlace, unknownEnvironmentError } from "./infisical-failure.ts";

const LOOK_TIMEOUT_MS = 4_000;

const projectShape = z.object({
  workspace: z.object({ environments: z.array(z.object({ slug: z.string() })) }),
});

/** Any project member can list folders, and that call distinguishes a missing environment. */
export async function assertEnvironment(place: InfisicalPlace, client: InfisicalSDK): Promise<void> {
  const { project: projectId, environment } = place;
  try {
    await client.folders().listFolders({ projectId, environment, path: "/" });
  } catch (error) {
    if (!(error instanceof Error) || !/StatusCode=404\].*environment/i.test(error.message)) throw error;
    throw unknownEnvironmentError(place, await listEnvironments(place, client), error);
  }
}

/** The SDK cannot list environments. @returns an empty list if Infisical does not provide them */
async function listEnvironments(
  { url, project }: InfisicalPlace,
  client: InfisicalSDK,
): Promise<readonly string[]> {
  try {
    const answer = await fetch(`${url}/api/v1/workspace/${encodeURIComponent(project)}`, {
      headers: { authorization: `Bearer ${client.auth().getAccessToken() ?? ""}` },
      signal: AbortSignal.timeout(LOOK_TIMEOUT_MS),
      redirect: "error",
    });
    const { workspace } = projectShape.parse(await answer.json());
    return workspace.environments.map(({ slug }) => slug);
  } catch {
    return [];
  }
}
