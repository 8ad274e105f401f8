// An operator sees the reason of an error, in printable text without credentials. Other parties see no cause.
//
// `read(fail)` of a row passes `fail` to fenbu as a function of the application, and returns the text that is
// shown. With `isPrivate`, that is the text that a remote caller or a replay gets.
import assert from 'node:assert/strict'
import { reports } from '../cell.js'

const REASON = 'ECONNREFUSED 127.0.0.1'
const PASSWORD = 'hunter2'
/** Above the largest log record or detail of a warning, and far below the longest error of the table. */
const LENGTH_MAX = 20_000

const refused = (more = '') =>
  Object.assign(new Error(`connect ${REASON}:5432${more}`), { code: 'ECONNREFUSED' })
const wrapped = (cause, message = 'the charge failed') => new Error(message, { cause })

const NESTED = {
  'a cause': () => wrapped(refused()),
  'six causes': () =>
    [1, 2, 3, 4, 5, 6].reduce((cause, level) => wrapped(cause, `level ${level}`), refused()),
  'an AggregateError as a cause': () => wrapped(wrapped(new AggregateError([refused()], ''), 'fetch failed')),
}
const ERRORS = {
  ...NESTED,
  'an AggregateError': () => Object.assign(new AggregateError([refused()], ''), { code: 'ECONNREFUSED' }),
  'a cycle of causes': () => {
    const inner = refused()
    inner.cause = wrapped(inner)
    return inner.cause
  },
  'a long message': () => wrapped(refused(), 'long '.repeat(20_000)),
  'unprintable text': () => refused(' \0 \ud83d \x1b[2J \x9b'),
  'a password in a cause': () => wrapped(refused(` for postgres://shop:${PASSWORD}@db/shop`)),
  'a plain object': () => ({ reason: REASON, headers: { authorization: PASSWORD } }),
}

export const isPlace = ({ isInput, isFunction, name }) => !isInput && !isFunction && /problem/i.test(name)

export const reasons = {
  'it describes a schema or a method that the document lacks, and no failure of an operation': [
    "rpc OpenApiDocument.'x-problems'",
  ],
  'it is the error itself, with its causes': [
    'coordination CoordinationClient.problem',
    'governance LimitStore.problem',
    'governance RuleSource.problem',
    'id IdsStatus.problem',
    'lock Locks.problem',
  ],
  "it is fenbu's own finding, and no thrown value": [
    'governance RulesError.problems',
    'mq MqClientStatus.sending.problem',
    'server ClusterOptions.onProblem(problem)',
  ],
  "only an engine's refusal after the start reaches it, which its module's tests cause": [
    'mq ConsumerStatus.problem',
    'session SessionsStatus.sweepProblem',
  ],
}

export function conditionsOf(row) {
  return row.conditions ?? Object.keys(row.isPrivate ? NESTED : ERRORS)
}

export async function check(row, condition) {
  if (row.check) return row.check(condition)

  const error = ERRORS[condition]()
  let calls = 0
  const shown = await row.read(async () => {
    calls++
    throw error
  })
  assert.ok(calls > 0, `control: the function has not failed; ${JSON.stringify(reports)}`)

  const text = textOf(shown)
  if (row.isPrivate) {
    assert.match(text, row.says ?? new RegExp(error.message), 'control')
    assert.ok(!text.includes(REASON), text)
    return
  }
  assert.ok(text.includes(REASON), text)
  assert.ok(text.length < LENGTH_MAX, `${text.length} characters`)
  assert.doesNotMatch(text, new RegExp(`${PASSWORD}|\\[object Object\\]`))
  assert.doesNotMatch(text, /(?![\n\t])[\p{Cc}\p{Cs}]/u)
}

/** All strings of a value, without the escapes that JSON would add. */
function textOf(value) {
  return typeof value === 'object'
    ? Object.values(value ?? {})
        .map(textOf)
        .join(' ')
    : String(value)
}
