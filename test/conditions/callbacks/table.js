// No function of the application ends the process, its failure is reported, and the place works again afterwards.
//
// `open(fn)` of a row passes `fn` to fenbu, and returns a function that uses the place once. A cell uses it with
// `good` (the control), with a faulty function, and with `good` again. `effect` says what the fault does to a use:
//
//   none        it ends like the control            fails    it rejects
//   retried     it succeeds at a later attempt      any      it depends on the fault
//
// `hook` is the name that the warning must have. `isPlain` marks a place that needs a value and awaits no promise,
// `throwFails` one at which only a throw fails the use, and `isUncaught` one that is documented to rethrow.
// `says` is a pattern for the message of a use that fails.
import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import { defer, reports, until } from '../cell.js'

export { reasons } from './reasons.js'

const MARK = 'the callback has failed'
const raise = (value) => {
  throw value
}

const READABLE = {
  throws: () => raise(new Error(MARK)),
  rejects: () => Promise.reject(new Error(MARK)),
  'rejects as a thenable': () => {
    const rejected = Promise.reject(new Error(MARK))
    // biome-ignore lint/suspicious/noThenProperty: it stands for the promise of another library
    return { then: (...handlers) => void rejected.then(...handlers) }
  },
}
const FAULTS = {
  ...READABLE,
  'throws undefined': () => raise(undefined),
  'rejects with an object without a prototype': () => Promise.reject(Object.create(null)),
  'throws an object whose getters throw': () =>
    raise(new Proxy({}, { get: () => raise(new Error('unreadable')) })),
}
const PROMISE = 'returns a promise'

export const isPlace = ({ isInput, isFunction }) => isInput && isFunction

export function conditionsOf(row) {
  return row.conditions ?? [...Object.keys(FAULTS), ...(row.isPlain ? [PROMISE] : [])]
}

export async function check(row, condition) {
  if (row.check) return row.check(condition)

  const { good = () => {}, hook } = row
  const effect = row.throwFails && condition.startsWith('throws') ? 'fails' : row.effect
  const uncaught = row.isUncaught ? catchUncaught() : undefined
  const use = await openPlace(row, good)

  const control = await use(good)
  assert.ok(!('error' in control), `control: ${inspect(control)}`)

  if (condition === PROMISE) await checkPromise(row, () => use(async (...args) => good(...args)))
  else {
    const end = await use(FAULTS[condition])
    if (effect === 'fails') assert.ok('error' in end, `it was allowed: ${inspect(end)}`)
    else if (effect !== 'any') assert.deepEqual(end, control)

    if (row.says && effect === 'fails') assert.match(end.error.message, row.says)

    if (uncaught) await until('uncaught exception', () => uncaught.length > 0)
    else if (hook && !(row.throwFails && condition.startsWith('throws')))
      await until(`warning of ${hook}`, () =>
        reports.some(({ problem }) => new RegExp(`${hook}.* failed`).test(problem)),
      )

    if (condition in READABLE && effect !== 'retried')
      await until(`report in ${inspect(end)}`, () =>
        inspect([end, reports, uncaught], { depth: 8 }).includes(MARK),
      )
  }

  assert.deepEqual(await use(good), control, 'afterwards')
}

/** Returns a function that uses the place with a behaviour, and waits until fenbu has called that. */
async function openPlace({ open, effect }, good) {
  let behaviour = good
  let calls = 0
  const use = await open((...args) => {
    const current = behaviour
    if (effect === 'retried') behaviour = good
    calls++
    return current(...args)
  })

  return async (given) => {
    behaviour = given
    calls = 0
    const [{ status, value, reason }] = await Promise.allSettled([(async () => use())()])
    await until(`call of the function (${inspect(reason)})`, () => calls > 0)
    return status === 'fulfilled' ? { value } : { error: reason }
  }
}

async function checkPromise({ hook, effect, withPromise }, use) {
  for (const end of [await use(), await use()]) {
    assert.equal('error' in end, effect === 'fails', inspect(end))
    if (withPromise !== undefined) assert.deepEqual(end.value, withPromise)
  }
  const warnings = reports.filter(({ type }) => type === 'FenbuPromise')
  assert.equal(warnings.length, 1, inspect(reports))
  assert.match(warnings[0].problem, new RegExp(hook))
}

function catchUncaught() {
  const errors = []
  const add = (error) => errors.push(error)
  process.on('uncaughtException', add)
  defer(() => process.off('uncaughtException', add))
  return errors
}
