import { shownError, unlessCode } from '../../platform/base/index.ts'
import {
  type Defect,
  hasBegun,
  needsPlace,
  type Run,
  throttled,
  unthrottled,
  withPlace,
} from '../core/index.ts'
import { placeKeyOf } from '../options.ts'
import { backOff } from '../store/database.ts'
import { tryPlace } from '../store/places.ts'
import type { RunStore } from '../store/run-store.ts'
import { keyHashOf } from '../store/table.ts'
import type { Turns } from '../store/turns.ts'
import { decode } from '../values.ts'
import type { Definition } from './running-function.ts'
import type { Statement } from './statements.ts'

/** Sends statements until they are answered. */
type Send = <Result>(statement: Statement<Result>) => Promise<Result>

interface Admitted {
  readonly run: Run
  /** Set if the run has no key, and so must become stuck. */
  readonly defect?: Defect
}

/** False for the runs of a definition without limits, unless an earlier deploy had some. */
export function needsAdmission({ record }: Run, { perKey, perSecond }: Definition): boolean {
  return Boolean(perKey ?? perSecond ?? record.place ?? record.isThrottled)
}

/** Applies `perKey` and then `perSecond` to a claimed run. Undefined if it has parked the run, or has lost it. */
export async function admit(
  claimed: Run,
  { perKey, perSecond }: Definition,
  send: Send,
  turns: Turns,
): Promise<Admitted | undefined> {
  const isOwned = (run: Run | undefined): run is Run => run !== undefined && run.owner === claimed.owner
  function change(run: Run, changed: (found: Run, nowMs: number) => Run): Promise<Run | undefined> {
    const ifOwned = (found: Run, nowMs: number): Run => (isOwned(found) ? changed(found, nowMs) : found)
    return send((store, signal) => unlessCode(store.change(run, ifOwned, signal, run), 'WORKFLOW_NOT_FOUND'))
  }

  let run: Run | undefined = claimed
  if (perKey && needsPlace(claimed.record, perKey.limit)) {
    const key = claimed.record.place?.key ?? keyOf(claimed, perKey.key)
    if (typeof key !== 'string') return { run: unthrottled(claimed), defect: key }

    // The runs of one key would fill the pool while they wait for each other's locks, and would lose their order.
    const place = (store: RunStore, signal: AbortSignal): Promise<Run | undefined> =>
      placeOrPark(store, claimed, key, perKey.limit, signal)
    run = await turns.run(keyHashOf(claimed.name, key), () => send(place))
  } else if (!perKey && claimed.record.place) {
    // A deploy has removed the limit. Each run passes its place on at once, which releases all that are parked.
    run = await change(claimed, (found) => (found.record.place ? withPlace(found, undefined) : found))
  }
  if (!isOwned(run)) return undefined

  // A run that was claimed as throttled has its permit.
  if (perSecond !== undefined && !run.record.isThrottled && !hasBegun(run.record))
    run = await change(run, (found, nowMs) => (hasBegun(found.record) ? found : throttled(found, nowMs)))
  return isOwned(run) ? { run: unthrottled(run) } : undefined
}

/** Returns the row once it has a place, is parked, or needs neither any longer. */
async function placeOrPark(
  store: RunStore,
  claimed: Run,
  key: string,
  limit: number,
  signal: AbortSignal,
): Promise<Run | undefined> {
  let run: Run | undefined = claimed
  for (let conflicts = 0; run && run.owner === claimed.owner && needsPlace(run.record, limit); conflicts++) {
    const written = await tryPlace(store.database, run, { key, limit }, signal)
    if (written) return written

    if (conflicts > 0) await backOff(conflicts - 1, signal)
    run = await store.read(claimed, signal)
  }
  return run
}

function keyOf({ record }: Run, keyFunction: (input: unknown) => unknown): string | Defect {
  try {
    const key = keyFunction(decode(record.input))

    // The rejection of an async function must not end the process.
    Promise.resolve(key).catch(() => {})
    return placeKeyOf(key)
  } catch (error) {
    const message = `the function perKey.key has given no key for the input (${shownError(error)})`
    return { code: 'WORKFLOW_FUNCTION_INVALID', message }
  }
}
