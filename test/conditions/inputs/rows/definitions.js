import assert from 'node:assert/strict'
import { forEach } from '../../cell.js'
import { listOf, MIB } from '../small-server.js'

const HEAP = /the limit of \d+.*; raise the heap/

const entry = (name, more) => ({
  name,
  vhost: '/',
  durable: true,
  auto_delete: false,
  arguments: {},
  ...more,
})
const queues = (count, more, prefix = 'q') => ({ queues: listOf(count, (at) => entry(prefix + at, more)) })
const bindings = (count, source, suffix = '') => ({
  ...queues(1),
  bindings: listOf(count, (at) => ({
    source,
    vhost: '/',
    destination: 'q0',
    destination_type: 'queue',
    routing_key: `k${at}${suffix}`,
    arguments: {},
  })),
})
const namesOf = (length) => ({
  queues: listOf(131_066, (at) => ({ name: `键${'q'.repeat(length)}${at}`, vhost: '/' })),
})
const hosts = (count) => ({ vhosts: listOf(count, (at) => ({ name: `v${at}` })) })

const post = (server, definitions) => server.request('POST definitions', definitions)
const totals = async (server) => (await server.request('GET overview')).object_totals
const countQueues = async (server) => (await totals(server)).queues

const WAYS = {
  HTTP: { deliver: post },
  file: { atStart: true, deliver: (server, input) => server.start('--definitions', server.file(input)) },
  API: {
    atStart: true,
    covers: ['server ServerOptions.definitions'],
    deliver: (server, definitions) => server.startWith({ definitions }),
  },
}

function row(way, inputOf, fields) {
  const { deliver, ...common } = WAYS[way]
  return { ...common, refusal: HEAP, send: (server, size) => deliver(server, inputOf(size)), ...fields }
}

export const rows = {
  ...forEach(Object.keys(WAYS), (way) => ({
    [`one large value by ${way}`]: row(way, (bytes) => ({ queues: [], description: 'x'.repeat(bytes) }), {
      heapMib: 1024,
      below: 32 * MIB - 64,
      above: 32 * MIB,
      refusal: /limit of 33554432 bytes/,
    }),
  })),

  // The heap allows 131,072 objects, and a virtual host starts with six.
  'queues by HTTP': row('HTTP', queues, { below: 131_066, above: 131_067, stored: countQueues }),
  // These reach the limits of objects and of bytes together. One Chinese character doubles the memory of a text.
  'long names by HTTP': row('HTTP', namesOf, { below: 95, above: 96 }),
  ...forEach(['file', 'API'], (way) => ({
    [`long names by ${way}`]: row(way, namesOf, { below: 31, above: 32 }),
  })),
  'queues with arguments': row(
    'HTTP',
    (count) =>
      queues(count, {
        arguments: { 'x-queue-type': 'quorum', 'x-dead-letter-exchange': 'dlx', 'x-message-ttl': 1000 },
      }),
    { below: 106_000, above: 109_000, stored: countQueues },
  ),
  exchanges: row(
    'HTTP',
    (count) => ({ exchanges: listOf(count, (at) => entry(`x${at}`, { type: 'direct', internal: false })) }),
    {
      below: 131_066,
      above: 131_067,
      stored: async (server) => (await totals(server)).exchanges - 6,
    },
  ),
  'direct bindings': row('HTTP', (count) => bindings(count, 'amq.direct'), {
    below: 131_065,
    above: 131_066,
  }),
  'topic bindings': row('HTTP', (count) => bindings(count, 'amq.topic', '.a.b'), {
    below: 43_688,
    above: 43_689,
  }),
  'virtual hosts by HTTP': row('HTTP', hosts, { below: 21_844, above: 21_845 }),
  'virtual hosts by file': row('file', hosts, { above: 21_845 }),
  'skipped entries': row('HTTP', (count) => ({ queues: listOf(count, () => 0) }), {
    below: 131_072,
    above: 131_073,
  }),
  'ignored parameters': row('HTTP', (count) => ({ parameters: listOf(count, () => ({})) }), {
    below: 131_072,
    above: 131_073,
  }),

  'two imports at once, of which one fits': {
    heapMib: 48,
    above: 18_000,
    refusal: HEAP,
    gate: ['above'],
    async send(server, count) {
      const imports = ['a', 'b'].map((prefix) => post(server, queues(count, {}, prefix)))
      await Promise.allSettled(imports)
      assert.equal(await countQueues(server), count)
      await Promise.all(imports)
    },
  },
}
