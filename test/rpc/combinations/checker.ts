import { isFenbuError } from '../../../src/platform/base/index.ts'
import { ROWS } from './application.ts'

/** The options with which the application allows a handler to run more than once for a call. */
const REPEATING = [
  'client interceptor that retries',
  'provider interceptor that retries',
  'retries',
  'hedging',
]

/** Compares what the callers saw with the recorded runs of the handlers. Returns a sentence for each violation. */
export function violationsOf(
  { options, calls, sharesStore },
  { results, runs, inFlight, unanswered },
): string[] {
  const violations = []
  if (results.length < calls.length) violations.push('a call never ended')
  if (inFlight > 0) violations.push('a provider still has a call in flight')
  if (unanswered > 0) violations.push('the shared store has a key without a result')
  // Only another process can hold a key without this one waiting for it.
  if (!sharesStore && results.some(({ error }) => error?.code === 'RPC_KEY_UNANSWERED'))
    violations.push('a duplicate did not wait for the result')

  for (const run of runs)
    if (run.rows !== undefined && run.rows.join() !== ROWS.join())
      violations.push(`run ${run.number} took [${run.rows}] for the whole upload`)

  const isDeduplicated = options.has('key') && !options.has('upload') && !options.has('download')
  for (const result of results) {
    const effects = runs.filter(({ id, hasEffect }) => id === result.call.id && hasEffect)
    const found =
      'error' in result
        ? errorViolations(result, effects)
        : valueViolations(options, isDeduplicated, result, runs)
    if (effects.length > 1 && !REPEATING.some((option) => options.has(option)))
      found.push('ran twice, which no option allows')
    violations.push(...found.map((what) => `call ${result.call.id} ${what}`))
  }
  return isDeduplicated ? [...violations, ...keyViolations(results, runs)] : violations
}

function errorViolations({ error }, effects) {
  if (!isFenbuError(error)) return [`failed with ${error}`]
  if (error.outcome !== 'not-executed' || effects.length === 0) return []
  return [`failed with ${error.code} as not-executed, but run ${effects[0].number} had an effect`]
}

function valueViolations(options, isDeduplicated, { call, value }, runs) {
  if (value.startsWith('substitute')) return []
  const run = runOf(value, runs)
  if (run === undefined) return [`returned ${value}, which no handler has produced`]

  const found = []
  if (!run.hasEffect) found.push(`returned ${value}, which was rolled back`)
  const isOwn = isDeduplicated ? run.user === call.user && run.order === call.order : run.id === call.id
  if (!isOwn) found.push(`returned ${value}, which belongs to call ${run.id}`)
  if (call.isForbidden && options.has('provider interceptor that fails'))
    found.push('passed the authorization')

  const expected = expectedValue(options, run)
  if (value !== expected) found.push(`returned ${value} instead of ${expected}`)
  return found
}

/** Each replacing interceptor marks a value or message exactly once. */
function expectedValue(options, run) {
  const markOf = (side) => (options.has(`${side} interceptor that replaces`) ? ` <${side}>` : '')
  const messages = options.has('download') ? [`run ${run.number}`, 'end'] : [`run ${run.number}`]
  const sent = messages.map((message) => message + markOf('provider'))
  // Over HTTP, the client's interceptors receive a stream as one value.
  return (options.has('HTTP-JSON') ? [sent.join()] : sent).map((message) => message + markOf('client')).join()
}

/** In each store, only one incoming call of a user's key has effects, and all callers receive the same run. */
function keyViolations(results, runs) {
  const returned = results.map(({ value }) => runOf(value, runs)).filter((run) => run !== undefined)
  const effects = runs.filter(({ hasEffect }) => hasEffect)
  const pairs = (list) =>
    list.flatMap((one, at) =>
      list
        .slice(at + 1)
        .filter((other) => isSameKey(one, other))
        .map((other) => [one, other]),
    )

  return [
    ...pairs(effects)
      .filter(([one, other]) => one.call !== other.call)
      .map(([one, other]) => `runs ${one.number} and ${other.number} had an effect under one key`),
    ...pairs(returned)
      .filter(([one, other]) => one !== other)
      .map(([one, other]) => `runs ${one.number} and ${other.number} were returned for one key`),
  ]
}

function isSameKey(one, other) {
  return one.store === other.store && one.user === other.user && one.order === other.order
}

function runOf(value, runs) {
  return runs[/^run (\d+)/.exec(value)?.[1]]
}
