// A call that is aborted or times out ends promptly with a true outcome, and leaves nothing behind.
//
// A cell repeats its call with new clients, and interrupts it at the engine's first answer, then at the second, and
// so on. `open` of a row gets:
//   url, direct    the URL of its `engine` behind the `network`, and without it
//   name           a name that no other attempt has used
//   own(handle)    closes the handle after the attempt
// and returns:
//   call(options)  makes the call with a `signal` and a `timeoutMs`
//   undo(result)   gives back what a successful call has taken
//   happened()     asks the engine whether the call has had its effect
//   isLeft()       true while something of the call remains, such as a lock, a slot or a consumer
//   blocked()      for a call that waits for another party: resolves when it does so
//   unblock()      lets that party finish
// `codes` of a row are those of its timeout. `waitsMs` is a documented wait beyond the timeout or the abort.
// `answers` lists the answers at which to interrupt, for a call that has too many. With `needsNoWait`, the call is
// documented to succeed with an aborted signal.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { inspect } from 'node:util'
import { given, uniqueName, until } from '../cell.js'
import { within } from '../closing/table.js'
import { Network } from './network.js'
import { ABORTS, LONG_MS, TIMEOUT_MS } from './setups.js'

export { reasons } from './reasons.js'

/** Half a second of cleanup, and a margin. It is below the shortest timeout of a request to an engine. */
const PROMPT_MS = 2_000
/** The limit of a call whose engine answers, which a busy machine slows down. */
const WORKING_MS = 30_000
const EVERY_ANSWER = [0, 1, 2, 3, 4, 5, 6, 7, 8, 10, 12, 15, 20, Number.POSITIVE_INFINITY]
const NEVER = new Promise(() => {})

export const hasOwnTests = true

export const isPlace = ({ isInput, name }) =>
  isInput && /^(signal|timeoutMs|maxWaitMs)$|TimeoutMs$/.test(name)

export function conditionsOf(row) {
  return row.conditions ?? [...ABORTS, 'timeout']
}

export async function check(row, condition) {
  if (condition === 'before') return await attempt(row, condition, Number.POSITIVE_INFINITY)

  const ends = []
  for (const answers of row.answers ?? EVERY_ANSWER) {
    ends.push(await attempt(row, condition, answers))
    if (ends.at(-1) !== 'held') break
  }
  assert.notEqual(ends[0], 'succeeded', 'control: the call has never waited')
}

async function attempt(row, condition, answers) {
  const network = new Network()
  const handles = []
  const own = (handle) => {
    handles.unshift(handle)
    return handle
  }
  const direct = given[row.engine]
  const url = direct && (await network.to(direct))

  try {
    const place = await row.open({ url, direct, network, own, name: uniqueName() })
    const end = await interrupt({ ...row, ...place }, condition, network, answers)
    for (const handle of handles) await handle.close()
    await until('end of the connections', () => network.clients.size === 0)
    return end
  } catch (cause) {
    throw new Error(`after ${answers} answers: ${cause.message}`, { cause })
  } finally {
    network.close()
  }
}

/** Returns the state in which the call was interrupted, or in which it had ended before. */
async function interrupt(place, condition, network, answers) {
  const controller = new AbortController()
  const { signal } = controller
  const abort = () => controller.abort(new Error('the caller has given up'))
  if (condition === 'before') abort()

  const held = network.holdAfter(answers)
  const timeoutMs = condition === 'timeout' ? TIMEOUT_MS : LONG_MS
  const ended = Promise.resolve(place.call({ signal, timeoutMs })).then(
    (result) => ({ result }),
    (error) => ({ error }),
  )
  const state = await Promise.race([
    held.then(() => 'held'),
    (place.blocked?.() ?? NEVER).then(() => 'blocked'),
    ended.then(({ error }) => (error ? 'failed' : 'succeeded')),
  ])

  if (condition === 'arriving') {
    network.resume()
    await place.unblock?.()
    // The client reads the answer between these turns of the event loop.
    await setImmediate()
    await setImmediate()
  }
  if (condition !== 'timeout') abort()
  const isSilent = state === 'held' && condition !== 'arriving'
  const end = await within(
    isSilent ? TIMEOUT_MS + PROMPT_MS + (place.waitsMs ?? 0) : WORKING_MS,
    'the call',
    ended,
  )

  network.resume()
  if (condition !== 'arriving') await place.unblock?.()
  await network.untilQuiet()
  await verify(place, condition, signal, end)
  return state
}

async function verify({ codes, needsNoWait = false, happened, undo, isLeft }, condition, signal, end) {
  const { result, error } = end
  if (condition === 'before') assert.equal(error === undefined, needsNoWait, 'whether the call has succeeded')

  if (error === undefined) {
    if (happened) await until('effect of the successful call', happened)
    await undo?.(result)
  } else {
    assert.ok(condition === 'timeout' ? codes.includes(error.code) : error === signal.reason, inspect(error))
    if (condition === 'before' || error.outcome === 'not-executed')
      assert.ok(!(await happened?.()), `the call has had its effect despite ${inspect(error)}`)
  }

  if (isLeft) await until('cleanup', async () => !(await isLeft()))
  if (!signal.aborted)
    await until('removal of the listeners', () => getEventListeners(signal, 'abort').length === 0)
}
