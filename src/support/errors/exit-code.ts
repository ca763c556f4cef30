/**
 * 0 success, 1 failed, 2 invalid usage or spec, 3 findings or differences, 4 unreachable or timed out,
 * 130 interrupted. Publishing reports the failed stage: 10 precondition, 20 build, 30 registry, 40 GitOps repository,
 * 50 rollout, 60 verification.
 */
export type ExitCode = 0 | 1 | 2 | 3 | 4 | 10 | 20 | 30 | 40 | 50 | 60 | 130;
