import assert from 'node:assert/strict'
import { forEach } from '../../cell.js'
import { listOf, MIB } from '../small-server.js'

const HEAP = /would not fit into the server's heap of \d+ MiB/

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
      below: 32 * MIB - 64,
      above: 32 * MIB,
      refusal: /limit of (?:32 MiB|33554432 bytes)/,
    }),
  })),

  // The sizes `below` are at least what release 0.4.0 could import, so they must not be lowered.
  'queues by HTTP': row('HTTP', queues, { below: 160_000, above: 165_000, stored: countQueues }),
  'queues by API': row('API', queues, { below: 142_000, above: 147_000, stored: countQueues }),
  'queues by file': row('file', queues, {
    below: 127_000,
    above: 147_000,
    stored: countQueues,
    refusal: /heap.*; raise it/,
  }),
  'queues with arguments': row(
    'HTTP',
    (count) =>
      queues(count, {
        arguments: { 'x-queue-type': 'quorum', 'x-dead-letter-exchange': 'dlx', 'x-message-ttl': 1000 },
      }),
    { below: 130_000, above: 136_000, stored: countQueues },
  ),
  exchanges: row(
    'HTTP',
    (count) => ({ exchanges: listOf(count, (at) => entry(`x${at}`, { type: 'direct', internal: false })) }),
    {
      below: 205_000,
      above: 220_000,
      stored: async (server) => (await totals(server)).exchanges - 6,
    },
  ),
  'direct bindings': row('HTTP', (count) => bindings(count, 'amq.direct'), {
    below: 275_000,
    above: 280_000,
    refusal: /413/,
  }),
  'topic bindings': row('HTTP', (count) => bindings(count, 'amq.topic', '.a.b'), {
    below: 133_000,
    above: 138_000,
  }),
  'the same topic patterns for a second queue': {
    below: 56_000,
    async send(server, count) {
      const first = bindings(count, 'amq.topic', '.sensor.*.alarm.#')
      await post(server, first)
      await post(server, {
        ...queues(2),
        bindings: first.bindings.map((one) => ({ ...one, destination: 'q1' })),
      })
    },
  },
  'virtual hosts by HTTP': row('HTTP', hosts, { below: 36_000, above: 38_000 }),
  'virtual hosts by file': row('file', hosts, { above: 41_000 }),
  'skipped entries': row('HTTP', (count) => ({ queues: listOf(count, () => 0) }), { above: 3_000_000 }),
  'ignored parameters': row('HTTP', (count) => ({ parameters: listOf(count, () => ({})) }), {
    above: 2_500_000,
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
