// An entry point loads what it needs. These tests count the compiled modules that a real process loads, which does not depend on
// the machine's load. The published bundle is split at the same dynamic imports.
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { type Modules, modulesOf } from '../loaded-modules.ts'

/** The most modules that importing each entry point may load: about 10 % more than it does. */
const MODULES_MAX = {
  fenbu: 550,
  'fenbu/coordination': 200,
  'fenbu/dal': 340,
  'fenbu/dal/shards': 280,
  'fenbu/dubbo': 550,
  'fenbu/governance': 170,
  'fenbu/id': 230,
  'fenbu/kv': 135,
  'fenbu/lock': 220,
  'fenbu/mq': 205,
  'fenbu/nestjs': 605,
  'fenbu/nestjs/microservices': 225,
  'fenbu/registry': 140,
  'fenbu/rpc': 440,
  'fenbu/server': 120,
  'fenbu/session': 170,
  'fenbu/spring-cloud': 440,
  'fenbu/storage': 150,
  'fenbu/testing': 58,
  'fenbu/transaction': 480,
  'fenbu/workflow': 380,
}

/** A module without which the client of each engine cannot work. */
const CLIENTS = {
  amqp: 'mq/index.js',
  consul: 'platform/engines/consul/consul.js',
  etcd: 'platform/engines/etcd/etcd.js',
  eureka: 'platform/engines/eureka/eureka.js',
  mysql: 'sql/connection/mysql/mysql.js',
  nacos: 'platform/engines/nacos/nacos.js',
  postgres: 'sql/connection/postgres/postgres.js',
  redis: 'platform/engines/redis/redis.js',
  zookeeper: 'coordination/internal.js',
}

/** The entry points that are themselves the client of an engine. */
const OWN_CLIENTS = {
  'fenbu/coordination': ['zookeeper'],
  'fenbu/mq': ['amqp'],
  'fenbu/nestjs/microservices': ['amqp'],
}

const OF_SERVERS = /^(?:server|tools|protocols\/consensus|platform\/host\/disk)\//

/** Of those modules, the ones that an entry point exists to provide. */
const PROVIDED = {
  'fenbu/server': /^(?:server|platform\/host\/disk)\//,
  'fenbu/storage': /^(?:server\/storage|protocols\/consensus|platform\/host\/disk)\//,
  // The handle of the server's thread.
  'fenbu/testing': /^server\/[^/]+$/,
}

const { exports } = JSON.parse(readFileSync('package.json', 'utf8'))
const ENTRY_POINTS = Object.keys(exports)
  .filter((path) => path !== './package.json')
  .map((path) => path.replace('.', 'fenbu'))

describe('importing an entry point', () => {
  it('has a limit for each entry point of the package', () => {
    expect(Object.keys(MODULES_MAX).toSorted()).toEqual(ENTRY_POINTS.toSorted())
  })

  it.each(ENTRY_POINTS)('%s loads few modules, no server and no client of an engine', async (entry) => {
    const modules = await modulesOfProgram(`import '${entry}'`)

    expect(modules.filter((path) => OF_SERVERS.test(path) && !PROVIDED[entry]?.test(path))).toEqual([])
    expect(clientsIn(modules)).toEqual(OWN_CLIENTS[entry] ?? [])
    expect(modules.length).toBeGreaterThan(0)
    expect(modules.length).toBeLessThanOrEqual(MODULES_MAX[entry])
  })
})

/** For each entry point, a statement that makes it contact the engine at `url`. */
const USES = {
  fenbu: 'await entry.connect({ registry: url, lock: url }, { registry: { cacheFolder: false } })',
  'fenbu/dal': `const { Kysely } = await import('kysely')
    await new Kysely({ dialect: entry.dialect(url) }).selectFrom('orders').selectAll().execute()`,
  'fenbu/governance': 'await entry.rulesFromUrl(url)',
  'fenbu/id': "await entry.connect(url).snowflakes('order')",
  'fenbu/lock': 'await entry.connect(url).ready()',
  'fenbu/registry': 'await (await entry.openRegistry(url, { cacheFolder: false })).ready()',
  'fenbu/session': "await entry.connect(url, { namespace: 'shop' })",
}

describe('using the URL of an engine', () => {
  it.each([
    ['fenbu', 'redis'],
    ['fenbu/dal', 'postgres'],
    ['fenbu/governance', 'etcd'],
    ['fenbu/id', 'mysql'],
    ['fenbu/lock', 'etcd'],
    ['fenbu/lock', 'postgres'],
    ['fenbu/lock', 'redis'],
    ['fenbu/lock', 'zookeeper'],
    ['fenbu/registry', 'consul'],
    ['fenbu/registry', 'nacos'],
    ['fenbu/session', 'postgres'],
  ])('%s loads the client of %s and no other', async (entry, engine) => {
    // The program plays the engine, and exits as soon as the client connects.
    const modules = await modulesOfProgram(`
      import { once } from 'node:events'
      import { createServer } from 'node:net'
      import * as entry from '${entry}'
      const server = createServer(() => process.exit(0)).listen(0, '127.0.0.1')
      await once(server, 'listening')
      const url = '${engine}://127.0.0.1:' + (server.address().port - ${engine === 'nacos' ? 1_000 : 0})
      ${USES[entry]}`)

    expect(clientsIn(modules)).toEqual([engine])
    expect(modules.filter((path) => OF_SERVERS.test(path))).toEqual([])
  })
})

async function modulesOfProgram(program: string): Promise<Modules> {
  const threads = await modulesOf(() => ['--input-type=module', '--eval', program])
  return threads.flat()
}

function clientsIn(modules: Modules): string[] {
  return Object.keys(CLIENTS).filter((engine) => modules.includes(CLIENTS[engine]))
}
