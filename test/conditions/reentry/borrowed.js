// The tables `callbacks` and `closing` open nearly every place, so a row that is added there is also tried here.
import assert from 'node:assert/strict'
import { cleanUp, given, until } from '../cell.js'
import { Network } from '../closing/network.js'
import { destroyApplicationPools, ignore } from '../closing/setups.js'
import { assertSucceeds, closeAgain, endOf, observe } from './observed.js'

/** Delay of the engine's answers, so that further callers arrive during each step of a closing. */
const DELAY_MS = 20
const CLOSES = 'closes every handle'
const USES = 'uses the place again'

/** `changes` has, by the name of a row, fields that replace its own, or false to leave it out. */
function borrow(rows, changes, prefix, cellsOf) {
  for (const name of Object.keys(changes)) assert.ok(name in rows, `there is no row "${name}"`)
  return Object.fromEntries(
    Object.entries(rows)
      .filter(([name, row]) => row.open && changes[name] !== false)
      .map(([name, original]) => {
        const row = { ...original, gate: [], ...changes[name] }
        return [prefix + name, { ...row, cells: cellsOf(row) }]
      }),
  )
}

/**
 * With `isSerial`, the row supports only one use at a time. With `isCutOff`, its use waits for an event that a
 * closed handle no longer has. `refusal` is a pattern for the error with which fenbu refuses a nested use.
 */
export function fromCallbacks(rows, changes = {}) {
  return borrow(rows, changes, '', (row) => ({
    [CLOSES]: () => callInside(row, CLOSES),
    ...(!row.isSerial && { [USES]: () => callInside(row, USES) }),
  }))
}

export function fromClosing(rows, changes = {}) {
  return borrow(rows, changes, 'close of ', (row) => ({ 'several callers': () => closeBehindNetwork(row) }))
}

/** A listener also returns the promise of its call, because fenbu must not wait for that. */
async function callInside({ open, good = ignore, effect, hook, isPlain, isCutOff, refusal }, condition) {
  const isListener = effect === 'none' && hook !== undefined && !isPlain
  let action
  let inner
  const use = await open((...args) => {
    const current = action
    action = undefined
    if (current) inner = observe(current)
    return current && isListener ? inner.ended : good(...args)
  })

  action = condition === CLOSES ? cleanUp : use
  const outer = observe(use)
  await until('call of the function', () => inner ?? assert.ifError(outer.error))
  if (condition === USES && refusal) {
    const ends = [await endOf('the inner call', inner), await endOf('the use', outer)]
    return assert.match(ends.map(({ error }) => error).join(), refusal)
  }

  await assertSucceeds('the inner call', inner)
  if (condition === USES) return assertSucceeds('the use', outer)
  if (isCutOff) return

  // A use may be refused because its handle has closed, but only with one of fenbu's codes.
  const { error } = await endOf('the use', outer)
  if (error && !/^(?!ERR_)[A-Z]+_/.test(error.code)) throw error
}

async function closeBehindNetwork(row) {
  const network = new Network()
  const direct = given[row.engine]
  const { handle, use = ignore, beneath = [] } = await row.open(direct && (await network.to(direct)), network)
  // On a busy machine, a first call can exceed its default timeout while the client loads.
  await Promise.resolve(use()).catch(use)
  assert.ok(network.answers > 0, 'control: the engine has never answered')

  network.delayMs = DELAY_MS
  await closeRepeatedly(() => handle.close())
  for (const client of beneath) await client.close()
  destroyApplicationPools(row)
}

/** Calls `close` twice at once, again and again while that lasts, and once afterwards. */
export async function closeRepeatedly(close) {
  const first = observe(close)
  const later = []
  await until('end of the first close', () => later.push(closeAgain(close, () => first)) && first.hasEnded)
  assert.ok(later.length > 1, 'control: no call has overlapped the first')
  for (const call of [first, ...later]) await assertSucceeds('close', call)
}

/** A row for a handle without an engine. */
export function localHandle(covers, open) {
  const cell = async () => {
    const handle = await open()
    await closeRepeatedly(() => handle.close())
  }
  return { covers, cells: { 'several callers': cell } }
}
