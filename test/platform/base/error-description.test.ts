import { runInNewContext } from 'node:vm'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { describeError, FenbuError } from '../../../src/platform/base/index.ts'
import { explain } from '../../../src/tools/cli/output/explain.ts'

const fail = () => {
  throw new Error('unreadable')
}
const caused = (message, cause) => new Error(message, { cause })
const revoked = Proxy.revocable({}, {})
revoked.revoke()

it.each([
  ['Error: declined', () => Object.assign(new Error('declined'), { code: 'E1' })],
  ['Error: invalid token: expired', () => new Error('invalid token: expired')],
  [
    'Error: one; caused by Error: two (E2)',
    () => caused('one', Object.assign(new Error('two'), { code: 'E2' })),
  ],
  [
    'TX_X: failed: two; caused by three',
    () => new FenbuError('TX_X', 'unknown', 'failed: two', { cause: caused('two', 'three') }),
  ],
  [
    'AggregateError: all; caused by 1; and 2; and 3; and 4; and 5; and 2 more',
    () => new AggregateError([1, 2, 3, 4, 5, 6, 7], 'all'),
  ],
  ['Error: one; and Error: two', () => runInNewContext("new AggregateError([Error('one'), Error('two')])")],
  ['Error: one; caused by denied (using password: NO)', () => caused('one', 'denied (using password: NO)')],
  ['Error: one; caused by amqp://broker', () => caused('one', 'amqp://me:a/b@broker')],
  ['Error: amqp://me:***@broker', () => new Error('amqp://me:secret@broker')],
  [
    'Error: hang up; caused by Error: hang up (ECONNRESET)',
    () => caused('hang up', Object.assign(new Error('hang up'), { code: 'ECONNRESET' })),
  ],
  ['{ status: 502, body }', () => ({ status: 502, body: 'private' })],
  ['{ status: 503 }', () => new Response('', { status: 503 })],
  ['{ error }; caused by Error: one', () => ({ error: new Error('one') })],
  ['one', () => Object.assign(Object.create(null), { message: 'one' })],
  ['an object without a message', () => Object.create(null)],
  ['Error: one', () => Object.defineProperty(new Error('one'), 'cause', { get: fail })],
  ['a value that cannot be printed', () => revoked.proxy],
  ['undefined', () => undefined],
  ['Symbol(one)', () => Symbol('one')],
])('describes a thrown value as "%s"', (text, make) => {
  expect(describeError(make())).toBe(text)
})

it('ends for an endless chain of causes', () => {
  const endless = (level) =>
    Object.defineProperty(new Error(`<${level}>`), 'cause', { get: () => endless(level + 1) })
  expect(describeError(endless(0))).toMatch(/^Error: <0>.*; caused by \.\.\.; .*<63>$/)
})

it('keeps the innermost cause within the length, as printable text', () => {
  const unit = fc.constantFrom('\0', '\ud83d', '😀'.repeat(200), '\x1b', '\n', 'a'.repeat(301))
  const check = (messages, member) => {
    const chain = messages.reduce((cause, message) => caused(message, cause), new Error('the reason'))
    const text = describeError(new AggregateError([member], 'all', { cause: chain }), 1_000)
    expect(text.length).toBeLessThanOrEqual(1_000)
    expect(text).toMatch(/the reason$/)
    expect(text).not.toMatch(/[\p{Cc}\p{Cs}]|\[object Object\]/u)
  }
  fc.assert(
    fc.property(
      fc.array(fc.string({ unit }), { maxLength: 20, size: 'max' }),
      fc.anything({ withNullPrototype: true }),
      check,
    ),
  )
})

it('the command line shows each cause once, also in a cycle', async () => {
  const inner = new Error('inner \x1b')
  inner.cause = caused('outer', new AggregateError([inner]))
  expect(await explain(inner.cause)).toMatch(
    /^fenbu: Error: outer(\n +at .*)+\n {2}because {2}Error: inner \\u001b$/,
  )
})
