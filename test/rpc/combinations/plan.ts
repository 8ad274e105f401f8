import { below, between, chance, pick, seededRandom } from '../../../sim/simulator/index.ts'

/** The options that a seed turns on or off, each independently of the others. */
export const OPTIONS = [
  'key',
  'client interceptor that retries',
  'client interceptor that replaces',
  'client interceptor that fails',
  'provider interceptor that retries',
  'provider interceptor that replaces',
  'provider interceptor that fails',
  'provider interceptor with a transaction',
  'upload',
  'download',
  'retries',
  'hedging',
  'fallback',
  'client limits',
  'provider limits',
  'breaker',
  'deadline',
  'HTTP-JSON',
  'guard',
]

/** A key has an effect only on calls without a stream. */
const WEIGHTS = { key: 1.5, upload: 0.6, download: 0.6 }

const CALLS = 10

/** The options, calls and connection faults of one seed. */
export function planOf(seed: number) {
  const random = seededRandom(`combinations-${seed}`)
  // With few options most calls succeed, and with many most take a rare path.
  const density = pick(random, [0.2, 0.35, 0.6])
  const options = new Set(OPTIONS.filter((option) => chance(random, density * (WEIGHTS[option] ?? 1))))

  const calls = Array.from({ length: CALLS }, (_, id) => ({
    id,
    atMs: between(random, 0, 300),
    // Calls of one order are duplicates, and different users choose the same keys.
    order: pick(random, [1, 2]),
    user: pick(random, ['ann', 'ann', 'bob']),
    isForbidden: chance(random, 0.15),
    abortAfterMs: chance(random, 0.1) ? between(random, 0, 60) : undefined,
    uploadFailsAt: chance(random, 0.1) ? below(random, 3) : undefined,
  }))
  const faults = Array.from({ length: below(random, 5) }, () => ({
    atMs: between(random, 0, 350),
    type: pick(random, ['reset', 'reset', 'silence', 'refuse']),
  }))
  return { random, options, calls, faults, sharesStore: chance(random, 0.5) }
}

/** All pairs of the given options, as text. */
export function pairsOf(options: Iterable<string>): string[] {
  const list = [...options]
  return list.flatMap((one, at) => list.slice(at + 1).map((other) => `${one} + ${other}`))
}
