/**
 * Scales the number of seeds, rounds and kills of randomized tests. The gate uses a quarter, `npm run test:deep` 1.
 * `FENBU_SEEDS` sets it.
 */
export const effort: number = Number(process.env['FENBU_SEEDS'] ?? 0.25)

/**
 * Returns the variants of a case in the deep run, and none in the gate. It is for repeats: the gate must run the same case in
 * another variant, or it loses a guarantee's last test.
 */
export function repeatsInDeepRun<Variant>(...variants: Variant[]): Variant[] {
  return effort < 1 ? [] : variants
}

/** Duration of a test on real servers, in ms: `usualMs` scaled by the effort, or the `FENBU_MINUTES` of `npm run soak`. */
export function lastingMs(usualMs: number): number {
  const minutes = process.env['FENBU_MINUTES']
  return minutes === undefined ? usualMs * effort : Number(minutes) * 60_000
}

/** First seed of a randomized test: fixed in the gate, fresh in `npm run test:deep`. `FENBU_SEED` repeats a failed run. */
export const firstSeed: number = Number(process.env['FENBU_SEED'] ?? process.env['FENBU_FIRST_SEED'] ?? 1)
