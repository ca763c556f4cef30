import type { Environment } from "./http.ts";

/** Most CI systems set the first. The others are from Azure Pipelines, Jenkins, TeamCity, AWS CodeBuild, and any pod. */
const VARIABLES = [
  "CI",
  "TF_BUILD",
  "JENKINS_URL",
  "TEAMCITY_VERSION",
  "CODEBUILD_BUILD_ID",
  "KUBERNETES_SERVICE_HOST",
];

/** Whether this is a job whose files may be gone when it ends. CI=false overrides the other variables. */
export function isCi(env: Environment): boolean {
  const value = VARIABLES.map((name) => env[name] ?? "").find((one) => one !== "");
  return value !== undefined && !/^(0|false|no)$/i.test(value);
}
