import { expect, it } from 'vitest'
import { checkHistory } from './checker.ts'

const RETRY_DELAY_MS = 300
const KEY = { key: 'k' }
const FLAGGED = { redelivered: true }
const COPY = { redelivered: true, isCopy: true }
const OTHER = { process: 'other' }

const send = (id, fields = {}) => ({ type: 'send', process: 'sender', id, ...fields })
const confirmed = (id) => ({ type: 'confirmed', id })
const failed = (id, outcome) => ({ type: 'failed', id, outcome })
const sent = (id, fields = {}) => [send(id, fields), confirmed(id)]
const start = (id, fields = {}) => ({
  type: 'start',
  id,
  messageId: `#${id}`,
  run: id,
  attempt: 1,
  ...fields,
})
const end = (id, fields = {}) => ({ type: 'end', run: id, isHandled: true, ...fields })
const run = (id, fields = {}) => [start(id, fields), end(id, fields)]
const fail = (id) => run(id, { isHandled: false })
const retry = (id, atMs = RETRY_DELAY_MS) => run(id, { ...FLAGGED, attempt: 2, atMs })
const both = [sent('a', KEY), sent('b', KEY)]
const pipelined = (fields) => [send('a', fields), send('b', fields), confirmed('a'), confirmed('b')]
const LIMITED = { ...KEY, isLimited: true }
const OUTBOX = { ...KEY, isOutbox: true }

function violationsOf(history) {
  const entries = history.flat(3).map((entry) => ({ process: 'consumer', atMs: 0, ...entry }))
  return checkHistory(entries, RETRY_DELAY_MS).map(({ rule, id }) => `${rule} ${id}`)
}

it.each([
  ['a confirmed message that never runs', 'loss a', [sent('a')]],
  [
    'a confirmed message that only fails',
    'loss a',
    [sent('a'), fail('a'), { type: 'dead', messageId: '#a' }],
  ],
  ['a message that was never sent', 'phantom a', [run('a')]],
  ['a message that failed as not executed', 'phantom a', [send('a'), failed('a', 'not-executed'), run('a')]],
  ['an overtaken message', 'order b', [both, run('b'), run('a')]],
  ['an overtaken message although both are flagged', 'order b', [both, run('b', COPY), run('a', COPY)]],
  ['an overtaken retry', 'order b', [both, fail('a'), run('b'), retry('a')]],
  ['an overtaken send that was not awaited', 'order b', [pipelined(KEY), run('b'), run('a', COPY)]],
  ['an overtaken original in a limited queue', 'order b', [pipelined(LIMITED), run('b'), run('a')]],
  [
    'an overtaken commit of another process',
    'order b',
    [sent('a', OUTBOX), sent('b', { ...OUTBOX, ...OTHER }), run('b'), run('a')],
  ],
  [
    'two handlers of a key in two processes',
    'overlap b',
    [both, run('a'), start('a', FLAGGED), run('b', OTHER), end('a')],
  ],
  [
    'two handlers of a key in a process that was cut off',
    'overlap b',
    [both, run('a'), start('a', FLAGGED), { type: 'cut' }, run('b'), end('a')],
  ],
  ['an unflagged redelivery', 'flag a', [sent('a'), start('a'), run('a', OTHER)]],
  ['an unflagged retry', 'flag a', [sent('a'), run('a', { attempt: 2 })]],
  ['an unflagged copy', 'flag a', [sent('a'), run('a', { isCopy: true })]],
  ['an unflagged original in the consumer of its copy', 'flag a', [sent('a'), run('a', COPY), run('a')]],
  ['an unflagged repeat of a keyed event', 'flag a', [sent('a', OUTBOX), run('a'), run('a', OTHER)]],
  [
    'an unflagged repeat of a delayed event',
    'flag a',
    [sent('a', { isOutbox: true, delayMs: 1 }), run('a', { atMs: 1 }), run('a', OTHER)],
  ],
  [
    'a prefetched message that starts long after a cut',
    'flag a',
    [sent('a'), { type: 'cut' }, run('a', { ...FLAGGED, ...OTHER }), run('a', { atMs: 1_001 })],
  ],
  [
    'a second prefetched message that starts after a stall',
    'flag b',
    [
      sent('a'),
      sent('b'),
      { type: 'stall' },
      ['a', 'b'].map((id) => [run(id, { ...FLAGGED, ...OTHER }), run(id, { atMs: 4_000 })]),
    ],
  ],
  ['an early message', 'early a', [sent('a', { delayMs: 1_000 }), run('a', { atMs: 999 })]],
  ['an early retry', 'early a', [sent('a'), fail('a'), retry('a', RETRY_DELAY_MS - 1)]],
])('the checker reports %s', (_, violation, history) => {
  expect(violationsOf(history)).toEqual([violation])
})

it.each([
  ['a retry in order', [both, fail('a'), retry('a'), run('b')]],
  ['other keys in any order', [sent('a', KEY), sent('b', { key: 'l' }), start('b'), run('a'), end('b')]],
  [
    'a replay behind later messages',
    [both, fail('a'), { type: 'dead', messageId: '#a' }, run('b'), run('a', COPY)],
  ],
  ['a flagged repeat behind later messages', [both, run('a'), run('b'), run('a', FLAGGED)]],
  [
    'a late message whose outcome was unknown',
    [send('a', KEY), failed('a', 'unknown'), sent('b', KEY), run('b'), run('a')],
  ],
  ['a late resend in a limited queue', [pipelined(LIMITED), run('b'), run('a', COPY)]],
  [
    'an overlap after a stall',
    [both, start('a'), { type: 'stall' }, run('a', { ...FLAGGED, ...OTHER }), run('b', OTHER), end('a')],
  ],
  ['an unflagged original in another consumer than its copy', [sent('a'), run('a', COPY), run('a', OTHER)]],
  [
    'an unflagged repeat of a plain event in another consumer',
    [sent('a', { isOutbox: true }), run('a'), run('a', OTHER)],
  ],
  [
    "a broker's unflagged duplicate of a delayed message",
    [sent('a', { delayMs: 1 }), run('a', { atMs: 1 }), { type: 'broker-kill' }, run('a', OTHER)],
  ],
  ['a message at its due time', [sent('a', { delayMs: 1_000 }), run('a', { atMs: 1_000 })]],
])('the checker accepts %s', (_, history) => {
  expect(violationsOf(history)).toEqual([])
})
