import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect as connectTree } from '../../src/coordination/index.ts'
import { govern, rulesFromFile } from '../../src/governance/index.ts'
import { ruleStore } from '../../src/governance/rules/rule-store.ts'
import { rulesFromTree } from '../../src/governance/rules/tree-rules.ts'
import { connect as connectIds, fixedSnowflakes } from '../../src/id/index.ts'
import { type App, connect } from '../../src/index.ts'
import { connect as connectMap } from '../../src/kv/index.ts'
import { isTokenCurrent } from '../../src/lock/core/index.ts'
import { connect as connectLocks, fenceMetadata } from '../../src/lock/index.ts'
import { connect as connectMq } from '../../src/mq/index.ts'
import { isFenbuError } from '../../src/platform/base/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import {
  bearerTokens,
  createRpcClient,
  createRpcServer,
  declareOutcome,
  defineError,
  defineService,
  sharedSecrets,
} from '../../src/rpc/index.ts'
import { startServer } from '../../src/server/index.ts'
import { openDiskLog } from '../../src/server/storage/index.ts'
import { startServer as startTestServer } from '../../src/testing/index.ts'

// What a program in plain JavaScript, or one whose options come from a file, may hand in.

/** Anything, as far as the compiler knows. */
type Anything = never

let app: App
beforeAll(async () => {
  app = await connect('embedded:')
  await app.provide('order', { buy: async () => 1 })
})
afterAll(() => app.close())

const URL = 'fenbu://127.0.0.1:1'
const registry = () => app.registry
const nothing = () => undefined

describe('options that are not an object, have an unknown name, or have a controller in place of its signal', () => {
  it.each<[string, (options: Anything) => unknown]>([
    ['connect', (options) => connect(URL, options)],
    ['provide', (options) => app.provide('a', { buy: nothing }, options)],
    ['service', (options) => app.service('order', options)],
    ['with', (options) => app.service('order').with(options)],
    ['invoke', (options) => app.invoke('order', 'buy', [], options)],
    ['broadcast', (options) => app.broadcast('order', 'buy', [], options)],
    ['queue', (options) => app.queue('a', options)],
    ['send', (options) => app.queue('a').send(1, options)],
    ['request', (options) => app.queue('a').request(1, options)],
    ['consume', (options) => app.queue('a').consume(nothing, options)],
    ['topic', (options) => app.topic('a', options)],
    ['publish', (options) => app.topic('a').publish(1, options)],
    ['subscribe', (options) => app.topic('a').subscribe('b', nothing, options)],
    ['mq.channel', (options) => app.mq.channel({}, options)],
    ['mq.ready', (options) => app.mq.ready(options)],
    ['lock', (options) => app.lock('a', options)],
    ['lead', (options) => app.locks.lead('a', async () => 1, options)],
    ['workerNumber', (options) => app.locks.workerNumber('a', options)],
    ['ids', (options) => app.ids('a', options)],
    ['take', (options) => app.idSources.strict('a').take(options)],
    ['create', (options) => app.coordination.create('/a', new Uint8Array(0), options)],
    ['get', (options) => app.coordination.get('/', options)],
    ['set', (options) => app.coordination.set('/', new Uint8Array(0), options)],
    ['delete', (options) => app.coordination.delete('/a', options)],
    ['children', (options) => app.coordination.children('/', options)],
    ['multi', (options) => app.coordination.multi([], options)],
    ['watch', (options) => app.coordination.watch('/', options)],
    ['ensure', (options) => app.coordination.ensure('/a', undefined, options)],
    ['coordination.ready', (options) => app.coordination.ready(options)],
    ['register', (options) => registry().register({ service: 'a', host: 'b', port: 1 }, options)],
    ['services', (options) => registry().services(options)],
    ['registry.ready', (options) => registry().ready(options)],
    ['watch.ready', (options) => registry().watch('order').ready(options)],
    ['openRegistry', (options) => openRegistry(URL, options)],
    ['createRpcServer', (options) => createRpcServer(options)],
    ['createRpcClient', (options) => createRpcClient(options)],
    ['coordination: connect', (options) => connectTree(URL, options)],
    ['mq: connect', (options) => connectMq(URL, options)],
    ['lock: connect', (options) => connectLocks(URL, options)],
    ['id: connect', (options) => connectIds(URL, options)],
    ['kv: connect', (options) => connectMap(URL, options)],
    ['govern', (options) => govern(options)],
    ['run', (options) => govern({}).run(nothing, options)],
    ['rulesFromFile', (options) => rulesFromFile('rules.json', options)],
    ['defineError', (options) => defineError('SHOP_A', options)],
    ['startServer', (options) => startServer(options)],
    ['openDiskLog', (options) => openDiskLog('nowhere', options)],
    ['testing: startServer', (options) => startTestServer(options)],
  ])('%s refuses them, and lists the allowed values', async (_what, call) => {
    for (const options of [null, 5, [], { nonsense: 1 }, { signal: new AbortController() }])
      expect(await refusalOf(() => call(options as Anything))).toMatch(/; (allowed|options): /)
  })
})

describe('an argument that would fail later, or do something else', () => {
  it.each<[string, () => unknown, RegExp]>([
    ['a name', () => app.provide(undefined as Anything, { buy: nothing }), /a string of 1 to 80 characters/],
    ['methods', () => app.provide('a', { buy: nothing }, { methods: 'buy' as Anything }), /a list of texts/],
    ['idempotent', () => app.service('order', { idempotent: 'buy' as Anything }), /a list of texts/],
    ['metadata', () => app.service('order', { metadata: 'a' as Anything }), /an object of strings/],
    [
      'a handler',
      () => app.queue('a').consume(undefined as Anything),
      /handler is undefined; allowed: a func/,
    ],
    [
      'a subscriber',
      () => app.topic('a').subscribe('b', {} as Anything),
      /handler is an object; allowed: a f/,
    ],
    ['arguments', () => app.queue('a', { arguments: 5 as Anything }), /arguments is 5; allowed: an object/],
    ['headers', () => app.queue('a').send(1, { headers: { a: nothing as Anything } }), /a string, number/],
    ['work', () => app.locks.lead('a', undefined as Anything), /work is undefined; allowed: a function/],
    ['permits', () => app.locks.permit('a', undefined as Anything), /a whole number from 1/],
    [
      'a version',
      () => app.coordination.set('/', new Uint8Array(0), { version: '1' as Anything }),
      /a whole/,
    ],
    [
      'a watch',
      () => app.coordination.get('/', { watch: true as Anything }),
      /watch is true; allowed: a func/,
    ],
    [
      'a listener',
      () => app.coordination.onState(undefined as Anything),
      /listener is undefined; allowed: a/,
    ],
    ['operations', () => app.coordination.multi({} as Anything), /a list, such as/],
    [
      'a subscription',
      () =>
        registry()
          .watch('order')
          .subscribe(5 as Anything),
      /a function/,
    ],
    [
      'a worker',
      () => fixedSnowflakes('a', {} as Anything),
      /worker\.number is null; allowed: a whole number/,
    ],
    ['a client', () => rulesFromTree(undefined as Anything), /a client of fenbu\/coordination/],
    ['a store', () => ruleStore({} as Anything), /a client of fenbu\/coordination/],
    ['a registry', () => createRpcServer({ registry: URL as Anything }), /a registry, such as/],
    ['secrets', () => sharedSecrets('a' as Anything), /allowed: an object/],
    ['tokens', () => bearerTokens(undefined as Anything), /allowed: an object/],
    [
      'an outcome',
      () => declareOutcome(defineError('SHOP_A')('b'), 'no' as Anything),
      /not-executed, executed/,
    ],
    ['a definition', () => defineService('a', undefined as Anything), /allowed: an object/],
    [
      'no token to a fence',
      () => isTokenCurrent(undefined, undefined as Anything),
      /the token of a lease that has one/,
    ],
    ['no token to a call', () => fenceMetadata(undefined as Anything), /the token of a lease that has one/],
  ])('is refused as an argument: %s', async (_what, call, allowed) => {
    expect(await refusalOf(call)).toMatch(allowed)
  })
})

it('accepts any key where the caller chooses the names', async () => {
  const methods = { signal: {}, buy: {} } as Anything
  expect(await app.service<{ buy(): Promise<number> }>('order', { methods }).buy()).toBe(1)
  await app.queue('own-names').send(1, { headers: { signal: 'a' } })
})

/** Returns the message of an `OPTION_…` error. Throws for any other error, and if the call succeeds. */
async function refusalOf(call: () => unknown): Promise<string> {
  try {
    await call()
  } catch (error) {
    if (isFenbuError(error) && error.code.startsWith('OPTION_')) return error.message
    throw error
  }
  throw new Error('it was taken')
}
