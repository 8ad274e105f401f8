import type { Continuation, Procedure } from './commands.ts'
import { excessOf } from './limits.ts'
import type { OwnedRun } from './owned-run.ts'
import { type Encoded, type RunRecord, unreadSignals } from './run.ts'

/** Most keyed signals from before the last continuation whose repeats are recognised. Each write stores their keys. */
const REMEMBERED_MAX = 500

/** Releases the run with a new input and an empty journal. Returns only if the run is cancelled first. */
export function* performContinuation(run: OwnedRun, { input, version }: Continuation): Procedure<undefined> {
  while (!run.record.outcome) {
    if (typeof input !== 'string') return yield* run.markStuck(input)
    const record = continuedWith(run.record, input, run.world.token())
    const excess = excessOf(record, 'the input of continueWith')
    yield* excess ? run.markStuck(excess) : run.tryContinue(record, version)
  }
  return undefined
}

/** The steps are numbered from 1 again, so only the new `uid` gives them keys of their own. */
function continuedWith(record: RunRecord, input: Encoded, uid: string): RunRecord {
  const unread = new Set(unreadSignals(record))
  const read = record.signals
    .filter((signal) => !unread.has(signal))
    .map(({ name, key, value, digest }) => (key === undefined ? { name, value, digest } : { name, key }))

  const { count, firstInput, signals } = record.continued ?? {
    count: 0,
    firstInput: record.input,
    signals: [],
  }
  const known = [...signals, ...read]
  const keyless = known.filter(({ key }) => key === undefined)
  const keyed = known.filter(({ key }) => key !== undefined).slice(-REMEMBERED_MAX)
  const continued = { count: count + 1, firstInput, signals: [...keyless, ...keyed] }
  return { ...record, uid, input, journal: [], signals: [...unread], continued }
}
