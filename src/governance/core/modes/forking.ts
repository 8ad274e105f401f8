export const FORKS_DEFAULT = 2
export const FORKS_MAX = 10

/**
 * Forking: the number of parallel attempts in a `Race`, each on a different instance. It suits short reads that justify
 * the extra load. A method that is not idempotent gets one attempt.
 *
 * This mode is frozen: it keeps working and wrong results are corrected, but it gets no new cases or options.
 */
export function forkingWidth(forks: number, instances: number, idempotent: boolean): number {
  return idempotent ? Math.max(1, Math.min(forks, instances, FORKS_MAX)) : 1
}
