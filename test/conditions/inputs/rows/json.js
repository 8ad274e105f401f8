// JSON that takes much more memory than its text, in requests and files other than definitions.
import { forEach } from '../../cell.js'
import { listOf, MIB } from '../small-server.js'

const SHAPES = {
  'empty objects': (bytes) => `[${'{},'.repeat(bytes / 3)}0]`,
  'nested lists': (bytes) => '['.repeat(bytes / 2) + ']'.repeat(bytes / 2),
  'distinct keys': (bytes) => `{${listOf(bytes / 13, (at) => `"k${at}":0`)}}`,
}
const ALL = { '/': { configure: '.*', write: '.*', read: '.*' } }

const declaring = (shape) => (server, bytes) =>
  server.request('PUT queues/%2F/a', `{"arguments":{"a":${shape(bytes)}}}`)
const users = (count) =>
  listOf(count, (at) => ({ name: at === 0 ? 'guest' : `u${at}`, password: 'guest', permissions: ALL }))

export const rows = {
  ...forEach(Object.entries(SHAPES), ([name, shape]) => ({
    [`${name} by HTTP`]: {
      above: 31 * MIB,
      refusal: /400 .*limit of 1048576 values/,
      send: declaring(shape),
    },
    [`${name} by file`]: {
      atStart: true,
      above: 31 * MIB,
      refusal: /limit of 1048576 values|nested too deeply/,
      send: (server, bytes) => server.start('--config', server.file(shape(bytes))),
    },
  })),
  'arguments of one large value': {
    below: 119 * 1024,
    above: 120 * 1024,
    refusal: /exceeds 122880 bytes/,
    send: declaring((bytes) => `"${'x'.repeat(bytes)}"`),
  },
  'arguments of many tables': {
    heapMib: 48,
    gate: ['above'],
    above: 0.7 * MIB,
    refusal: /exceeds 122880 bytes/,
    send: declaring((bytes) => `[${'{"a":0},'.repeat(bytes / 8)}0]`),
  },
  'a 64-bit integer among many values': {
    heapMib: 48,
    gate: ['above'],
    above: 1.5 * MIB,
    refusal: /limit of 196608 values/,
    send: declaring((bytes) => `[${'{},'.repeat(bytes / 3)}9223372036854775807]`),
  },
  'distinct keys and a 64-bit integer, just within the limit of values': {
    above: 524_000,
    refusal: /exceeds 122880 bytes/,
    send: declaring((count) => `[${listOf(count, (at) => `{"k${at}":0}`)},9223372036854775807]`),
  },
  'a body above an eighth of the heap': {
    heapMib: 48,
    gate: ['above'],
    above: 6 * MIB,
    refusal: /413 .*limit of 6291456 bytes; raise the heap/,
    send: declaring((bytes) => `"${'x'.repeat(bytes)}"`),
  },
  'tags of a user': {
    below: 64,
    above: 10_000_000,
    refusal: /at most 64 strings/,
    send: (server, count) =>
      server.request('PUT users/a', { password: 'a', tags: `${'ab,'.repeat(count - 1)}ab` }),
  },
  'users by file': {
    atStart: true,
    below: 131_000,
    above: 132_000,
    refusal: /limit of 1048576 values/,
    send: (server, count) => server.start('--amqp-users', server.file(users(count))),
  },
  'users by API': {
    covers: ['server BrokerOptionsInput.users'],
    atStart: true,
    below: 127_000,
    send: (server, count) => server.startWith({ mq: { users: users(count) } }),
  },
  ...forEach(['--users', '--config'], (flag) => ({
    [`one large value in ${flag}`]: {
      atStart: true,
      above: 32 * MIB,
      refusal: /limit of 33554432 bytes/,
      send: (server, bytes) => server.start(flag, server.file({ host: 'x'.repeat(bytes) })),
    },
  })),
}
